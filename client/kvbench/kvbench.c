/* kvbench: load for kvd, etcd, redis and memcached in the same manner. */
#include "client/kvbench/load.h"
#include "client/kvbench/options.h"
#include "client/kvbench/rates.h"

#include <stdio.h>

int main(int argc, char **argv)
{
    struct options options;

    /* A script that reads the report learns by it when the measurement ended. */
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    options_parse(&options, argc, argv);
    return options.load->run ? options.load->run(&options) : rates_run(&options);
}

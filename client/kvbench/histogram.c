#include "client/kvbench/histogram.h"

static unsigned bucket_of(uint64_t value)
{
    const unsigned shift = (unsigned)(63 - __builtin_clzll(value / HISTOGRAM_STEPS | 1));

    /* Below two doublings each value has its own bucket. */
    return shift * HISTOGRAM_STEPS + (unsigned)(value >> shift);
}

static uint64_t value_of(unsigned bucket)
{
    unsigned shift = bucket < 2 * HISTOGRAM_STEPS ? 0 : bucket / HISTOGRAM_STEPS - 1;

    return (uint64_t)(bucket - shift * HISTOGRAM_STEPS) << shift;
}

void histogram_add(struct histogram *histogram, uint64_t value)
{
    unsigned bucket = bucket_of(value);

    histogram->counts[bucket < HISTOGRAM_BUCKETS ? bucket : HISTOGRAM_BUCKETS - 1]++;
    histogram->total++;
    histogram->max = value > histogram->max ? value : histogram->max;
}

uint64_t histogram_percentile(const struct histogram *histogram, double percent)
{
    uint64_t wanted = (uint64_t)((double)histogram->total * percent / 100.0);
    uint64_t seen = 0;

    if (percent >= 100) {
        return histogram->max;
    }
    for (unsigned i = 0; i < HISTOGRAM_BUCKETS; i++) {
        seen += histogram->counts[i];
        if (seen > wanted) {
            return value_of(i);
        }
    }
    return histogram->max;
}

/* Adapts Debian's glibc and OpenSSL to the host. Only the portable archive's launcher loads this
 * library. Variables could do some of this, but the children of kvctl would inherit them. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <libgen.h>
#include <limits.h>
#include <locale.h>
#include <nss.h>
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/x509.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static const char *const ca_files[] = {
    "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Ubuntu, Alpine, Arch */
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* RHEL, Fedora, Amazon Linux */
    "/etc/ssl/ca-bundle.pem",                            /* SUSE */
    "/etc/ssl/cert.pem",
};

/* The host's nsswitch.conf and openssl.cnf name modules that are built for the host's libraries. */
__attribute__((constructor)) static void ignore_host_modules(void)
{
    __nss_configure_lookup("hosts", "files dns");
    __nss_configure_lookup("passwd", "files");
    __nss_configure_lookup("services", "files");
    if (!getenv("OPENSSL_CONF")) {
        OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, NULL);
    }
}

/* Replaces OpenSSL's function, which searches /usr/lib/ssl. As there, a missing file is no
 * error. */
int X509_STORE_set_default_paths(X509_STORE *store)
{
    const char *file = getenv("SSL_CERT_FILE");
    const char *folder = getenv("SSL_CERT_DIR");

    for (size_t i = 0; !file && i < sizeof ca_files / sizeof *ca_files; i++) {
        if (access(ca_files[i], R_OK) == 0) {
            file = ca_files[i];
        }
    }
    X509_STORE_load_file(store, file);
    X509_STORE_load_path(store, folder ? folder : "/etc/ssl/certs");
    ERR_clear_error();
    return 1;
}

/* Wraps glibc's function. Where the host lacks the user's locale in glibc's format, it takes the
 * C.UTF-8 beside this library. The shell of kvctl would otherwise drop all input but ASCII. */
char *setlocale(int category, const char *locale)
{
    char *(*original)(int, const char *);
    char path[PATH_MAX];
    Dl_info self;
    char *name;

    *(void **)&original = dlsym(RTLD_NEXT, "setlocale");
    name = original(category, locale);
    if (name || category != LC_CTYPE || getenv("LOCPATH") || !dladdr(ca_files, &self)) {
        return name;
    }
    snprintf(path, sizeof path, "%s", self.dli_fname);
    setenv("LOCPATH", dirname(path), 1);
    name = original(LC_CTYPE, "C.UTF-8");
    unsetenv("LOCPATH");
    return name;
}

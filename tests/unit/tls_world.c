#include "test.h"

#include "tls_world.h"

#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define DAY_S 86400

const char *tls_world_path(struct tls_world *w, const char *name)
{
    size_t i = 0;
    while (w->paths[i][0] != '\0' && strcmp(strrchr(w->paths[i], '/') + 1, name) != 0)
        assert_true(++i < ARRAY_COUNT(w->paths));
    char path[sizeof(w->paths[i])]; /* at -O1, GCC takes w->dir for a part of w->paths */
    snprintf(path, sizeof(path), "%s/%s", w->dir, name);
    return strcpy(w->paths[i], path);
}

static FILE *open_in(const struct tls_world *w, const char *name, const char *end, const char *how)
{
    char path[160];
    snprintf(path, sizeof(path), "%s/%s%s", w->dir, name, end);
    FILE *f = fopen(path, how);
    assert_non_null(f);
    return f;
}

static X509_NAME *name_of(const char *text)
{
    X509_NAME *name = X509_NAME_new();
    unsigned char bytes[64];
    const int size = snprintf((char *)bytes, sizeof(bytes), "%s", text);
    for (int i = 0; i < size; i++)
        bytes[i] = bytes[i] == '|' ? '\0' : bytes[i];
    X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_UTF8, bytes, size, -1, 0);
    return name;
}

void tls_world_make(const struct tls_world *w, const char *name, const char *issuer, int from,
                    int until)
{
    EVP_PKEY *key = EVP_EC_gen("P-256"), *signer = key;
    X509 *certificate = X509_new();
    X509_NAME *subject = name_of(name), *by = name_of(issuer);
    if (strcmp(name, issuer) != 0) {
        FILE *f = open_in(w, issuer, ".key", "r");
        signer = PEM_read_PrivateKey(f, NULL, NULL, NULL);
        fclose(f);
    }
    X509_set_version(certificate, 2);
    ASN1_INTEGER_set(X509_get_serialNumber(certificate), 1 + (long)strlen(name));
    X509_gmtime_adj(X509_getm_notBefore(certificate), (long)from * DAY_S);
    X509_gmtime_adj(X509_getm_notAfter(certificate), (long)until * DAY_S);
    X509_set_subject_name(certificate, subject);
    X509_set_issuer_name(certificate, by);
    X509_set_pubkey(certificate, key);
    if (signer == key) {
        X509_EXTENSION *is_ca = X509V3_EXT_conf_nid(NULL, NULL, NID_basic_constraints, "CA:TRUE");
        X509_add_ext(certificate, is_ca, -1);
        X509_EXTENSION_free(is_ca);
    }
    assert_true(X509_sign(certificate, signer, EVP_sha256()) > 0);
    FILE *f = open_in(w, name, ".crt", "w");
    PEM_write_X509(f, certificate);
    fclose(f);
    f = open_in(w, name, ".key", "w");
    PEM_write_PrivateKey(f, key, NULL, NULL, 0, NULL, NULL);
    fclose(f);
    if (signer != key)
        EVP_PKEY_free(signer);
    EVP_PKEY_free(key);
    X509_free(certificate);
    X509_NAME_free(subject);
    X509_NAME_free(by);
}

int tls_world_set_up(void **state)
{
    static struct tls_world world;
    struct tls_world *w = &world;
    signal(SIGPIPE, SIG_IGN); /* as the server does */
    *w = (struct tls_world){.dir = "/tmp/avow-tls-XXXXXX"};
    assert_non_null(mkdtemp(w->dir));
    tls_world_make(w, "ca", "ca", -1, 10);
    tls_world_make(w, "server", "ca", -1, 10);
    tls_world_make(w, "client", "ca", -1, 10);
    tls_world_make(w, "other", "other", -1, 10);
    w->options = (struct tls_options){
        .cert_file = tls_world_path(w, "server.crt"), .key_file = tls_world_path(w, "server.key"),
        .ca_file = tls_world_path(w, "ca.crt"), .auth_clients = TLS_AUTH_YES, .caching = true,
        .cache_size = 100, .cache_timeout_s = 300, .key_pass = "", .client_cert_file = "",
        .client_key_file = "", .client_key_pass = "", .ca_dir = "", .dh_file = "",
        .protocols = "", .ciphers = "", .suites = "",
    };
    *state = w;
    return 0;
}

int tls_world_tear_down(void **state)
{
    const struct tls_world *w = *state;
    char command[96];
    snprintf(command, sizeof(command), "rm -r %s", w->dir);
    return system(command);
}

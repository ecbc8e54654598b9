#define _GNU_SOURCE /* timegm */
#include "runtime/certificate_files.h"

#include <dirent.h>
#include <errno.h>
#include <openssl/decoder.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include "base/bytes.h"

const char *tls_error_text(void)
{
    const char *text = ERR_reason_error_string(ERR_peek_error());
    ERR_clear_error();
    return text == NULL ? "OpenSSL gives no reason" : text;
}

/* --- what is wrong with a file ---------------------------------------------------------------- */

static enum status open_file(const char *setting, const char *path, BIO **file, struct error *e)
{
    struct stat about;
    ERR_clear_error();
    if (stat(path, &about) != 0)
        return fail(e, STATUS_INVALID, "%s %s: %s", setting, path, strerror(errno));
    if (S_ISDIR(about.st_mode))
        return fail(e, STATUS_INVALID, "%s %s: is a directory", setting, path);
    if (S_ISREG(about.st_mode) && about.st_size == 0)
        return fail(e, STATUS_INVALID, "%s %s: the file is empty", setting, path);
    errno = 0;
    *file = BIO_new_file(path, "r");
    if (*file == NULL)
        return fail(e, STATUS_INVALID, "%s %s: %s", setting, path, strerror(errno));
    return STATUS_OK;
}

/* OpenSSL takes a read that fails between two certificates for the end of the file. So its
 * functions that open a file themselves will not do. */
static enum status close_file(const char *setting, const char *path, BIO *file, struct error *e)
{
    FILE *stream = NULL;
    BIO_get_fp(file, &stream);
    const bool has_failed = ferror(stream) != 0;
    BIO_free(file);
    if (!has_failed)
        return STATUS_OK;
    ERR_clear_error();
    return fail(e, STATUS_INVALID, "%s %s: the file cannot be read to its end", setting, path);
}

static const char *date_text(const ASN1_TIME *time, char text[static 64])
{
    BIO *to = BIO_new(BIO_s_mem());
    int size = 0;
    if (to != NULL && ASN1_TIME_print(to, time) == 1)
        size = BIO_read(to, text, 63);
    text[MAX(size, 0)] = '\0';
    BIO_free(to);
    return text;
}

static bool has_expired(const X509 *certificate)
{
    return X509_cmp_current_time(X509_get0_notAfter(certificate)) < 0;
}

/* The clock may be wrong instead: so the text has the date. */
static enum status check_dates(const char *setting, const char *path, const X509 *certificate,
                               struct error *e)
{
    char date[64];
    if (has_expired(certificate))
        return fail(e, STATUS_INVALID, "%s %s: the certificate expired on %s", setting, path,
                    date_text(X509_get0_notAfter(certificate), date));
    if (X509_cmp_current_time(X509_get0_notBefore(certificate)) > 0)
        return fail(e, STATUS_INVALID, "%s %s: the certificate is not valid before %s", setting,
                    path, date_text(X509_get0_notBefore(certificate), date));
    return STATUS_OK;
}

/* --- what is told of them --------------------------------------------------------------------- */

void certificate_files_tell(const X509 *certificate, struct certificate_fact *fact)
{
    struct tm until = {0};
    BIGNUM *number = ASN1_INTEGER_to_BN(X509_get0_serialNumber(certificate), NULL);
    char *digits = number == NULL ? NULL : BN_bn2hex(number);
    snprintf(fact->serial, sizeof(fact->serial), "%s", digits == NULL ? "?" : digits);
    OPENSSL_free(digits);
    BN_free(number);
    const bool is_date = ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &until) == 1;
    fact->until_s = is_date ? timegm(&until) : 0;
}

static void tell_if_first(const X509 *certificate, struct certificate_fact *fact)
{
    struct certificate_fact other;
    certificate_files_tell(certificate, &other);
    if (fact->serial[0] == '\0' || other.until_s < fact->until_s)
        *fact = other;
}

void certificate_files_tell_authorities(SSL_CTX *context, struct certificate_fact *fact)
{
    STACK_OF(X509_OBJECT) *all = X509_STORE_get0_objects(SSL_CTX_get_cert_store(context));
    for (int i = 0; i < sk_X509_OBJECT_num(all); i++) {
        const X509 *authority = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(all, i));
        if (authority != NULL && !has_expired(authority))
            tell_if_first(authority, fact);
    }
}

/* Above the issuer, one that has expired is often a cross-signature that nobody needs. */
void certificate_files_tell_chain(SSL_CTX *context, struct certificate_fact *fact)
{
    STACK_OF(X509) *chain = NULL;
    SSL_CTX_get0_chain_certs(context, &chain);
    for (int i = 0; i < sk_X509_num(chain); i++)
        if (i == 0 || !has_expired(sk_X509_value(chain, i)))
            tell_if_first(sk_X509_value(chain, i), fact);
}

/* --- certificate and key ---------------------------------------------------------------------- */

static bool read_chain(SSL_CTX *context, BIO *file)
{
    X509 *next = PEM_read_bio_X509_AUX(file, NULL, NULL, NULL);
    bool is_used = next != NULL && SSL_CTX_use_certificate(context, next) == 1;
    X509_free(next);
    while (is_used && (next = PEM_read_bio_X509(file, NULL, NULL, NULL)) != NULL) {
        is_used = SSL_CTX_add1_chain_cert(context, next) == 1;
        X509_free(next);
    }
    const unsigned long why = ERR_peek_last_error();
    if (!is_used || ERR_GET_LIB(why) != ERR_LIB_PEM || ERR_GET_REASON(why) != PEM_R_NO_START_LINE)
        return false;
    ERR_clear_error();
    return true;
}

static enum status use_certificate(SSL_CTX *context, const struct tls_pair *pair, struct error *e)
{
    BIO *file = NULL;
    const enum status status = open_file(pair->cert_setting, pair->cert_file, &file, e);
    if (status != STATUS_OK)
        return status;
    const bool is_used = read_chain(context, file);
    if (close_file(pair->cert_setting, pair->cert_file, file, e) != STATUS_OK)
        return STATUS_INVALID;
    if (!is_used)
        return fail(e, STATUS_INVALID, "%s %s: not a certificate in PEM form: %s",
                    pair->cert_setting, pair->cert_file, tls_error_text());
    return check_dates(pair->cert_setting, pair->cert_file, SSL_CTX_get0_certificate(context), e);
}

struct passphrase {
    const char *text;
    bool was_wanted;
};

static int give_passphrase(char *to, int size, int writes, void *context)
{
    (void)writes;
    struct passphrase *pass = context;
    const size_t length = strlen(pass->text);
    pass->was_wanted = true;
    if (length == 0 || length > (size_t)size)
        return -1;
    memcpy(to, pass->text, length);
    return (int)length;
}

static enum status use_key(SSL_CTX *context, const struct tls_pair *pair, struct error *e)
{
    BIO *file = NULL;
    const enum status status = open_file(pair->key_setting, pair->key_file, &file, e);
    if (status != STATUS_OK)
        return status;
    struct passphrase pass = {.text = pair->key_pass};
    EVP_PKEY *key = PEM_read_bio_PrivateKey(file, NULL, give_passphrase, &pass);
    if (close_file(pair->key_setting, pair->key_file, file, e) != STATUS_OK) {
        EVP_PKEY_free(key);
        return STATUS_INVALID;
    }
    if (key == NULL && pass.was_wanted)
        return fail(e, STATUS_INVALID, "%s %s: the key is encrypted, and %s-pass is %s",
                    pair->key_setting, pair->key_file, pair->key_setting,
                    *pair->key_pass == '\0' ? "not set" : "wrong");
    if (key == NULL)
        return fail(e, STATUS_INVALID, "%s %s: not a private key in PEM form: %s",
                    pair->key_setting, pair->key_file, tls_error_text());
    const bool is_used = SSL_CTX_use_PrivateKey(context, key) == 1;
    EVP_PKEY_free(key);
    if (!is_used || SSL_CTX_check_private_key(context) != 1)
        return fail(e, STATUS_INVALID, "%s %s: not the key of the certificate in %s %s: %s",
                    pair->key_setting, pair->key_file, pair->cert_setting, pair->cert_file,
                    tls_error_text());
    return STATUS_OK;
}

enum status certificate_files_pair(SSL_CTX *context, const struct tls_pair *pair, struct error *e)
{
    if (*pair->cert_file == '\0' || *pair->key_file == '\0')
        return fail(e, STATUS_INVALID, "TLS needs %s, which is not set",
                    *pair->cert_file == '\0' ? pair->cert_setting : pair->key_setting);
    const enum status status = use_certificate(context, pair, e);
    return status == STATUS_OK ? use_key(context, pair, e) : status;
}

/* --- authorities ------------------------------------------------------------------------------ */

static bool read_authorities(SSL_CTX *context, BIO *file)
{
    static char no_passphrase[] = ""; /* else OpenSSL may ask at the terminal */
    X509_STORE *store = SSL_CTX_get_cert_store(context);
    STACK_OF(X509_INFO) *all = PEM_X509_INFO_read_bio(file, NULL, NULL, no_passphrase);
    bool is_used = all != NULL;
    for (int i = 0; is_used && i < sk_X509_INFO_num(all); i++) {
        const X509_INFO *one = sk_X509_INFO_value(all, i);
        is_used = (one->x509 == NULL || X509_STORE_add_cert(store, one->x509) == 1) &&
                  (one->crl == NULL || X509_STORE_add_crl(store, one->crl) == 1);
    }
    sk_X509_INFO_pop_free(all, X509_INFO_free);
    if (is_used && sk_X509_OBJECT_num(X509_STORE_get0_objects(store)) == 0) {
        ERR_raise(ERR_LIB_X509, X509_R_NO_CERTIFICATE_OR_CRL_FOUND);
        return false;
    }
    return is_used;
}

/* A bundle may hold old authorities beside the one that counts: one that is valid will do. */
static enum status check_authorities(SSL_CTX *context, const char *file, struct error *e)
{
    STACK_OF(X509_OBJECT) *all = X509_STORE_get0_objects(SSL_CTX_get_cert_store(context));
    enum status status = fail(e, STATUS_INVALID, "tls-ca-cert-file %s: there is no certificate in "
                              "it", file);
    for (int i = 0; i < sk_X509_OBJECT_num(all); i++) {
        const X509 *authority = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(all, i));
        if (authority == NULL)
            continue; /* a list of revoked certificates */
        status = check_dates("tls-ca-cert-file", file, authority, e);
        if (status == STATUS_OK)
            return STATUS_OK;
    }
    return status;
}

/* Certificates are found there by a hash of their subject: 1a2b3c4d.0 */
static bool is_hash_name(const char *name)
{
    return strspn(name, "0123456789abcdef") == 8 && name[8] == '.' && name[9] >= '0' &&
           name[9] <= '9';
}

static enum status check_dir(const char *path, struct error *e)
{
    DIR *dir = opendir(path);
    if (dir == NULL)
        return fail(e, STATUS_INVALID, "tls-ca-cert-dir %s: %s", path, strerror(errno));
    bool has_any = false;
    const struct dirent *entry;
    while (!has_any && (entry = readdir(dir)) != NULL)
        has_any = is_hash_name(entry->d_name);
    closedir(dir);
    if (has_any)
        return STATUS_OK;
    return fail(e, STATUS_INVALID, "tls-ca-cert-dir %s: no certificate has the name of its hash "
                "there: run openssl rehash %s", path, path);
}

enum status certificate_files_authorities(SSL_CTX *context, const char *file, const char *dir,
                                          struct error *e)
{
    if (*file != '\0') {
        BIO *opened = NULL;
        const enum status status = open_file("tls-ca-cert-file", file, &opened, e);
        if (status != STATUS_OK)
            return status;
        const bool is_used = read_authorities(context, opened);
        if (close_file("tls-ca-cert-file", file, opened, e) != STATUS_OK)
            return STATUS_INVALID;
        if (!is_used)
            return fail(e, STATUS_INVALID, "tls-ca-cert-file %s: not certificates in PEM form: %s",
                        file, tls_error_text());
        if (check_authorities(context, file, e) != STATUS_OK)
            return STATUS_INVALID;
    }
    if (*dir == '\0')
        return STATUS_OK;
    if (check_dir(dir, e) != STATUS_OK)
        return STATUS_INVALID;
    if (SSL_CTX_load_verify_dir(context, dir) != 1)
        return fail(e, STATUS_INVALID, "tls-ca-cert-dir %s: %s", dir, tls_error_text());
    return STATUS_OK;
}

enum status certificate_files_dh(SSL_CTX *context, const char *file, struct error *e)
{
    BIO *opened = NULL;
    if (*file == '\0') {
        SSL_CTX_set_dh_auto(context, 1);
        return STATUS_OK;
    }
    if (open_file("tls-dh-params-file", file, &opened, e) != STATUS_OK)
        return STATUS_INVALID;
    EVP_PKEY *group = NULL;
    OSSL_DECODER_CTX *decoder = OSSL_DECODER_CTX_new_for_pkey(
        &group, "PEM", NULL, "DH", OSSL_KEYMGMT_SELECT_DOMAIN_PARAMETERS, NULL, NULL);
    const bool is_read = decoder != NULL && OSSL_DECODER_from_bio(decoder, opened) == 1;
    OSSL_DECODER_CTX_free(decoder);
    BIO_free(opened);
    if (is_read && SSL_CTX_set0_tmp_dh_pkey(context, group) == 1)
        return STATUS_OK;
    EVP_PKEY_free(group);
    return fail(e, STATUS_INVALID, "tls-dh-params-file %s: no Diffie-Hellman parameters that can "
                "be used: %s", file, tls_error_text());
}

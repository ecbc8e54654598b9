#include "runtime/certificates.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include "base/panic.h"
#include "base/xxh3.h"
#include "runtime/certificate_files.h"

struct certificate_set {
    SSL_CTX *accepts, *dials;
    int verify_clients; /* SSL_VERIFY_* */
    struct certificate_facts facts;
};

struct certificates {
    pthread_mutex_t lock;
    struct certificate_set *now; /* NULL: none yet */
};

/* --- options of a context --------------------------------------------------------------------- */

static const struct {
    const char *name;
    uint64_t option; /* which switches it off */
} protocols[] = {
    {"TLSv1", SSL_OP_NO_TLSv1},
    {"TLSv1.1", SSL_OP_NO_TLSv1_1},
    {"TLSv1.2", SSL_OP_NO_TLSv1_2},
    {"TLSv1.3", SSL_OP_NO_TLSv1_3},
};

static enum status use_protocols(SSL_CTX *context, const char *names, struct error *e)
{
    uint64_t off = SSL_OP_NO_TLSv1 | SSL_OP_NO_TLSv1_1 | SSL_OP_NO_TLSv1_2 | SSL_OP_NO_TLSv1_3;
    const uint64_t all_off = off;
    const char *at = *names == '\0' ? "TLSv1.2 TLSv1.3" : names;
    for (at += strspn(at, " "); *at != '\0'; at += strspn(at, " ")) {
        const size_t size = strcspn(at, " ");
        size_t i = 0;
        while (i < ARRAY_COUNT(protocols) &&
               !bytes_equal_nocase_string(bytes_of(at, size), protocols[i].name))
            i++;
        if (i == ARRAY_COUNT(protocols))
            return fail(e, STATUS_INVALID, "tls-protocols: '%.*s' is none of TLSv1, TLSv1.1, "
                        "TLSv1.2 and TLSv1.3", (int)MIN(size, 64), at);
        off &= ~protocols[i].option;
        at += size;
    }
    if (off == all_off)
        return fail(e, STATUS_INVALID, "tls-protocols names none");
    SSL_CTX_set_options(context, off);
    return STATUS_OK;
}

static enum status use_ciphers(SSL_CTX *context, const struct tls_options *o, struct error *e)
{
    if (*o->ciphers != '\0' && SSL_CTX_set_cipher_list(context, o->ciphers) != 1)
        return fail(e, STATUS_INVALID, "tls-ciphers '%s': %s", o->ciphers, tls_error_text());
    if (*o->suites != '\0' && SSL_CTX_set_ciphersuites(context, o->suites) != 1)
        return fail(e, STATUS_INVALID, "tls-ciphersuites '%s': %s", o->suites, tls_error_text());
    return STATUS_OK;
}

static void use_cache(SSL_CTX *context, const struct tls_options *o)
{
    if (!o->caching) {
        SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
        SSL_CTX_set_options(context, SSL_OP_NO_TICKET);
        SSL_CTX_set_num_tickets(context, 0);
        return;
    }
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_SERVER);
    SSL_CTX_sess_set_cache_size(context, o->cache_size);
    SSL_CTX_set_timeout(context, o->cache_timeout_s);
    SSL_CTX_set_num_tickets(context, 1);
}

/* OpenSSL completes a certificate without a chain from the authorities, and verifies it for that,
 * in each handshake. Here it does once. The root stays out: the other end has to have it anyway. */
static void complete_chain(SSL_CTX *context)
{
    STACK_OF(X509) *chain = NULL;
    SSL_CTX_get0_chain_certs(context, &chain);
    if (chain == NULL && SSL_CTX_build_cert_chain(context, SSL_BUILD_CHAIN_FLAG_NO_ROOT) != 1)
        ERR_clear_error(); /* of another authority: it is sent as it is */
}

/* What both ends of a connection have in common. */
static enum status make_context(const struct tls_options *o, const struct tls_pair *pair,
                                SSL_CTX **context, struct error *e)
{
    SSL_CTX *made = *context = SSL_CTX_new(TLS_method());
    if (made == NULL)
        panic("OpenSSL: %s", tls_error_text());
    /* A client that ends without a word is at its end, as over TCP: requests tell their size. */
    SSL_CTX_set_options(made, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION |
                                  SSL_OP_IGNORE_UNEXPECTED_EOF);
    SSL_CTX_set_mode(made, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                               SSL_MODE_RELEASE_BUFFERS);
    SSL_CTX_set_read_ahead(made, 1); /* one call to the system for a record, not two */
    enum status status = certificate_files_pair(made, pair, e);
    if (status == STATUS_OK)
        status = certificate_files_authorities(made, o->ca_file, o->ca_dir, e);
    if (status == STATUS_OK)
        complete_chain(made);
    if (status == STATUS_OK)
        status = use_protocols(made, o->protocols, e);
    return status == STATUS_OK ? use_ciphers(made, o, e) : status;
}

/* --- a set ------------------------------------------------------------------------------------ */

void certificate_set_free(struct certificate_set *set)
{
    if (set == NULL)
        return;
    SSL_CTX_free(set->accepts);
    SSL_CTX_free(set->dials);
    free(set);
}

static enum status make_dialer(const struct tls_options *o, struct certificate_set *made,
                               struct error *e)
{
    const struct tls_pair pair = {"tls-client-cert-file", o->client_cert_file,
                                  "tls-client-key-file", o->client_key_file, o->client_key_pass};
    if (*o->client_cert_file != '\0')
        return make_context(o, &pair, &made->dials, e);
    SSL_CTX_up_ref(made->accepts);
    made->dials = made->accepts;
    return STATUS_OK;
}

static enum status make_contexts(const struct tls_options *o, struct certificate_set *made,
                                 struct error *e)
{
    static const int verify[] = {
        [TLS_AUTH_NO] = SSL_VERIFY_NONE,
        [TLS_AUTH_YES] = SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT,
        [TLS_AUTH_OPTIONAL] = SSL_VERIFY_PEER,
    };
    const struct tls_pair pair = {"tls-cert-file", o->cert_file, "tls-key-file", o->key_file,
                                  o->key_pass};
    const bool has_authorities = *o->ca_file != '\0' || *o->ca_dir != '\0';
    if (!has_authorities && o->replication != TLS_REPLICATION_NO)
        return fail(e, STATUS_INVALID, "tls-ca-cert-file or tls-ca-cert-dir is needed to verify "
                    "other nodes' certificates (tls-replication)");
    if (!has_authorities && o->auth_clients != TLS_AUTH_NO)
        return fail(e, STATUS_INVALID, "tls-ca-cert-file or tls-ca-cert-dir is needed to verify "
                    "clients' certificates (or tls-auth-clients no)");
    made->verify_clients = verify[o->auth_clients];
    enum status status = make_context(o, &pair, &made->accepts, e);
    if (status == STATUS_OK)
        status = certificate_files_dh(made->accepts, o->dh_file, e);
    if (status != STATUS_OK)
        return status;
    use_cache(made->accepts, o);
    if (o->prefers_server_ciphers)
        SSL_CTX_set_options(made->accepts, SSL_OP_CIPHER_SERVER_PREFERENCE);
    return make_dialer(o, made, e);
}

static void tell(struct certificate_set *set)
{
    struct certificate_facts *facts = &set->facts;
    certificate_files_tell(SSL_CTX_get0_certificate(set->accepts), &facts->server);
    if (set->dials != set->accepts)
        certificate_files_tell(SSL_CTX_get0_certificate(set->dials), &facts->client);
    certificate_files_tell_authorities(set->accepts, &facts->authority);
    certificate_files_tell_chain(set->accepts, &facts->chain);
    certificate_files_tell_chain(set->dials, &facts->chain);
}

enum status certificates_read(const struct tls_options *options, struct certificate_set **set,
                              struct error *e)
{
    struct certificate_set *made = xcalloc(1, sizeof(*made));
    made->facts.mark = certificates_mark(options); /* first: what changes meanwhile is seen */
    const enum status status = make_contexts(options, made, e);
    if (status == STATUS_OK) {
        tell(made);
        *set = made;
        return STATUS_OK;
    }
    certificate_set_free(made);
    *set = NULL;
    return status;
}

enum status certificates_check(const struct tls_options *options, struct error *e)
{
    struct certificate_set *set;
    const enum status status = certificates_read(options, &set, e);
    certificate_set_free(set);
    return status;
}

uint64_t certificates_mark(const struct tls_options *o)
{
    const char *const files[] = {o->cert_file, o->key_file, o->client_cert_file,
                                 o->client_key_file, o->ca_file, o->ca_dir, o->dh_file};
    uint64_t about[ARRAY_COUNT(files)][5] = {{0}};
    struct stat file;
    for (size_t i = 0; i < ARRAY_COUNT(files); i++) {
        if (*files[i] == '\0' || stat(files[i], &file) != 0)
            continue;
        about[i][0] = file.st_ino;
        about[i][1] = file.st_dev;
        about[i][2] = (uint64_t)file.st_size;
        about[i][3] = (uint64_t)file.st_mtim.tv_sec;
        about[i][4] = (uint64_t)file.st_mtim.tv_nsec;
    }
    return xxh3(bytes_of(about, sizeof(about)));
}

/* --- the set in use --------------------------------------------------------------------------- */

struct certificates *certificates_new(void)
{
    struct certificates *c = xcalloc(1, sizeof(*c));
    pthread_mutex_init(&c->lock, NULL);
    return c;
}

void certificates_free(struct certificates *c)
{
    if (c == NULL)
        return;
    certificate_set_free(c->now);
    pthread_mutex_destroy(&c->lock);
    free(c);
}

void certificates_use(struct certificates *c, struct certificate_set *set)
{
    pthread_mutex_lock(&c->lock);
    struct certificate_set *old = c->now;
    c->now = set;
    pthread_mutex_unlock(&c->lock);
    certificate_set_free(old); /* open connections hold what they need of it */
}

void certificates_facts(struct certificates *c, struct certificate_facts *facts)
{
    pthread_mutex_lock(&c->lock);
    CHECK(c->now != NULL);
    *facts = c->now->facts;
    pthread_mutex_unlock(&c->lock);
}

/* --- a connection ----------------------------------------------------------------------------- */

struct ssl_st *certificates_session(struct certificates *c, enum tls_use use, int fd)
{
    const uint8_t name = (uint8_t)use; /* so that no session is resumed for another use */
    pthread_mutex_lock(&c->lock);
    CHECK(c->now != NULL);
    SSL *session = SSL_new(use == TLS_TO_PEERS ? c->now->dials : c->now->accepts);
    const int verify_clients = c->now->verify_clients;
    pthread_mutex_unlock(&c->lock);
    if (session == NULL || (fd >= 0 && SSL_set_fd(session, fd) != 1) ||
        SSL_set_session_id_context(session, &name, sizeof(name)) != 1)
        panic("OpenSSL: %s", tls_error_text());
    switch (use) {
    case TLS_FOR_CLIENTS: SSL_set_verify(session, verify_clients, NULL); break;
    case TLS_FOR_HTTP: SSL_set_verify(session, SSL_VERIFY_NONE, NULL); break;
    case TLS_FOR_PEERS:
    case TLS_TO_PEERS:
        SSL_set_verify(session, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
        break;
    }
    if (use != TLS_FOR_CLIENTS) /* who reads them looks for more in the socket alone */
        SSL_set_read_ahead(session, 0);
    if (use == TLS_FOR_PEERS)
        SSL_set_num_tickets(session, 0);
    if (use == TLS_TO_PEERS)
        SSL_set_connect_state(session);
    else
        SSL_set_accept_state(session);
    return session;
}

/* --- names ------------------------------------------------------------------------------------ */

/* Names may hold any bytes, zeros too: none is cut there, or it would be somebody else's. */
static bool common_name(const X509 *certificate, struct buf *name)
{
    const X509_NAME *subject = X509_get_subject_name(certificate);
    const int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    uint8_t *text = NULL;
    if (at < 0)
        return false;
    const int size =
        ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
    if (size > 0)
        buf_append(name, text, (size_t)size);
    OPENSSL_free(text);
    return size > 0;
}

static bool alternative_uri(const X509 *certificate, uint32_t n, struct buf *name)
{
    GENERAL_NAMES *all = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    bool is_found = false;
    for (int i = 0; i < sk_GENERAL_NAME_num(all) && !is_found; i++) {
        int type;
        const ASN1_STRING *text = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(all, i), &type);
        if (type != GEN_URI || n-- > 0)
            continue;
        buf_append(name, ASN1_STRING_get0_data(text), (size_t)ASN1_STRING_length(text));
        is_found = true;
    }
    GENERAL_NAMES_free(all);
    return is_found;
}

bool certificate_name(struct ssl_st *tls, enum certificate_name kind, uint32_t n, struct buf *name)
{
    buf_reset(name);
    if (tls == NULL || kind == CERTIFICATE_NAME_OFF || SSL_get_verify_result(tls) != X509_V_OK)
        return false;
    const X509 *certificate = SSL_get0_peer_certificate(tls);
    if (certificate == NULL)
        return false;
    return kind == CERTIFICATE_URI ? alternative_uri(certificate, n, name)
                                   : n == 0 && common_name(certificate, name);
}

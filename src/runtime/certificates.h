/* certificates.h -- this node's certificate, its key and the authorities that it trusts.
 *
 *   files -> certificates_read() -> certificates_use(): a set for all threads
 *                                         -> certificates_session(): one connection
 *
 * A set is replaced as a whole or not at all. A new connection takes the current set; those that
 * are open keep theirs. */

#ifndef RUNTIME_CERTIFICATES_H
#define RUNTIME_CERTIFICATES_H

#include "base/buf.h"
#include "base/status.h"

struct certificates;
struct certificate_set;
struct ssl_st; /* OpenSSL's SSL: one connection's state */

enum tls_replication { TLS_REPLICATION_NO, TLS_REPLICATION_YES, TLS_REPLICATION_REQUIRED };
enum tls_auth { TLS_AUTH_NO, TLS_AUTH_YES, TLS_AUTH_OPTIONAL };

/* The tls-* settings, as config.h holds them. A string "" is not set. */
struct tls_options {
    const char *cert_file, *key_file, *key_pass;
    const char *client_cert_file, *client_key_file, *client_key_pass; /* dialing; "": as above */
    const char *ca_file, *ca_dir, *dh_file;
    const char *protocols, *ciphers, *suites;
    int64_t auth_clients; /* enum tls_auth */
    int64_t replication;  /* enum tls_replication */
    int64_t cache_size, cache_timeout_s;
    bool caching, prefers_server_ciphers;
};

enum tls_use {
    TLS_FOR_CLIENTS, /* accepted; asks for a certificate as auth_clients says */
    TLS_FOR_HTTP,    /* accepted; asks for none */
    TLS_FOR_PEERS,   /* accepted; asks for one */
    TLS_TO_PEERS,    /* dialed */
};

/* What is told of a certificate. */
struct certificate_fact {
    char serial[48];  /* hexadecimal; "": there is none */
    int64_t until_s;  /* valid until then, since 1970 */
};

struct certificate_facts {
    struct certificate_fact server, client;
    struct certificate_fact authority; /* of those in tls-ca-cert-file the first to expire */
    struct certificate_fact chain;     /* the same of those sent along with server and client */
    uint64_t mark;                     /* as certificates_mark() was when they were read */
};

/* Reads all files that options name, into a set that one can use. The error names the file and the
 * reason. From any thread. */
enum status certificates_read(const struct tls_options *options, struct certificate_set **set,
                              struct error *e);
void certificate_set_free(struct certificate_set *set); /* NULL: nothing */
/* Whether they could be read. */
enum status certificates_check(const struct tls_options *options, struct error *e);
/* Another number when any of the files was replaced. */
uint64_t certificates_mark(const struct tls_options *options);

struct certificates *certificates_new(void);
void certificates_free(struct certificates *c);
/* set, which is theirs now, in place of the one before. */
void certificates_use(struct certificates *c, struct certificate_set *set);
void certificates_facts(struct certificates *c, struct certificate_facts *facts);

/* What a certificate may call its owner. */
enum certificate_name { CERTIFICATE_NAME_OFF, CERTIFICATE_COMMON_NAME, CERTIFICATE_URI };

/* The n-th such name in the certificate that the other end of a connection has shown, and that was
 * verified, replaces *name; a common name counts if it is the first. false: there is none, or tls
 * is NULL. */
bool certificate_name(struct ssl_st *tls, enum certificate_name kind, uint32_t n,
                      struct buf *name);

/* The state of one new connection over fd, before its handshake; fd -1: set later. There is a set
 * in use. */
struct ssl_st *certificates_session(struct certificates *c, enum tls_use use, int fd);

#endif

/* certificate_files.h -- files of certificates and keys into an OpenSSL context, with errors that
 * name the setting, the file and the reason. */

#ifndef RUNTIME_CERTIFICATE_FILES_H
#define RUNTIME_CERTIFICATE_FILES_H

#include <openssl/ssl.h>
#include "base/status.h"
#include "runtime/certificates.h"

struct tls_pair { /* a certificate and its key */
    const char *cert_setting, *cert_file;
    const char *key_setting, *key_file, *key_pass;
};

enum status certificate_files_pair(SSL_CTX *context, const struct tls_pair *pair, struct error *e);
/* "": not set. */
enum status certificate_files_authorities(SSL_CTX *context, const char *file, const char *dir,
                                          struct error *e);
enum status certificate_files_dh(SSL_CTX *context, const char *file, struct error *e);

void certificate_files_tell(const X509 *certificate, struct certificate_fact *fact);
/* Of all that were read from tls-ca-cert-file and are valid, the first to expire. */
void certificate_files_tell_authorities(SSL_CTX *context, struct certificate_fact *fact);
/* Of fact and those that are sent along with the context's certificate, the first to expire. */
void certificate_files_tell_chain(SSL_CTX *context, struct certificate_fact *fact);

/* OpenSSL's oldest complaint of this thread, in its words; forgets the others. */
const char *tls_error_text(void);

#endif

/* cluster_secret.c -- see cluster_secret.h. */

#define _GNU_SOURCE /* memmem */
#include "server/cluster_secret.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include "base/buf.h"
#include "base/log.h"
#include "base/prng.h"
#include "kv/disk.h"
#include "server/config.h"

#define SECRET_FILE "secret"

/* What an editor put beside the secret and is taken for a part of it, or cuts it; NULL: nothing. */
static const char *secret_flaw(struct bytes secret)
{
    const uint8_t first = bytes_data(secret)[0], last = bytes_data(secret)[secret.size - 1];
    if (memchr(secret.data, 0, secret.size) != NULL)
        return "a NUL byte, where it ends (is it in UTF-16?)";
    if (bytes_has_prefix(secret, BYTES("\xef\xbb\xbf")))
        return "a byte order mark";
    if (memchr(secret.data, '\n', secret.size) != NULL)
        return "more than one line";
    if (memmem(secret.data, secret.size, "\xc2\xa0", 2) != NULL)
        return "a no-break space, which looks like a blank";
    return first == ' ' || first == '\t' || last == '\t' ? "blanks around it" : NULL;
}

/* A cluster that has a flawed secret on all nodes goes on with it; a new one does not begin so. */
static enum status read_secret(const char *path, bool is_new, char secret[static PEER_SECRET_MAX],
                               struct error *e)
{
    FILE *f = fopen(path, "re");
    if (f == NULL)
        return fail(e, STATUS_IO, "cannot open the cluster's secret %s: %s", path, strerror(errno));
    size_t size = fread(secret, 1, PEER_SECRET_MAX, f);
    const bool is_read = ferror(f) == 0;
    fclose(f);
    if (!is_read)
        return fail(e, STATUS_IO, "cannot read the cluster's secret %s", path);
    while (size > 0 &&
           /* NOLINTNEXTLINE(clang-analyzer-security.ArrayBound): no more than fread was given */
           (secret[size - 1] == '\n' || secret[size - 1] == '\r' || secret[size - 1] == ' '))
        size--;
    if (size == 0 || size >= PEER_SECRET_MAX)
        return fail(e, STATUS_INVALID, "the cluster's secret in %s must have 1 to %d bytes", path,
                    PEER_SECRET_MAX - 1);
    const char *flaw = secret_flaw(bytes_of(secret, size));
    if (flaw != NULL && is_new)
        return fail(e, STATUS_INVALID,
                    "the cluster's secret in %s has %s: write it as one line of "
                    "plain text",
                    path, flaw);
    if (flaw != NULL)
        log_warn("server", "the cluster's secret has something that counts as a part of it",
                 "file=%s has=\"%s\"", path, flaw);
    secret[size] = '\0';
    return STATUS_OK;
}

/* It gets its name last: a later start takes the file as it is. */
static enum status make_secret(const char *path, char secret[static PEER_SECRET_MAX],
                               struct error *e)
{
    char part[DISK_PATH_MAX + sizeof(".part")];
    snprintf(part, sizeof(part), "%s.part", path);
    uint8_t random[32];
    prng_secret(random, sizeof(random));
    struct buf text = {0};
    for (size_t i = 0; i < sizeof(random); i++)
        buf_printf(&text, "%02x", random[i]);
    buf_append_u8(&text, '\n');
    enum status status = disk_replace(disk_real(), part, buf_bytes(&text), e);
    buf_clear(&text);
    if (status != STATUS_OK)
        return status;
    if (chmod(part, 0600) != 0)
        return fail(e, STATUS_IO, "cannot protect %s: %s", part, strerror(errno));
    status = disk_rename(disk_real(), part, path, e);
    if (status != STATUS_OK)
        return status;
    log_info("server", "made a secret for the cluster", "file=%s (other nodes need a copy)", path);
    return read_secret(path, true, secret, e);
}

enum status cluster_secret_find(const struct config *config, bool is_new,
                                char secret[static PEER_SECRET_MAX], struct error *e)
{
    if (*config->cluster_secret != '\0') {
        if (strlen(config->cluster_secret) >= PEER_SECRET_MAX)
            return fail(e, STATUS_INVALID, "cluster-secret is longer than %d bytes",
                        PEER_SECRET_MAX - 1);
        snprintf(secret, PEER_SECRET_MAX, "%s", config->cluster_secret);
        return STATUS_OK;
    }
    if (*config->cluster_secret_file != '\0')
        return read_secret(config->cluster_secret_file, is_new, secret, e);
    char path[DISK_PATH_MAX];
    bool exists;
    enum status status = disk_join(path, config->dir, SECRET_FILE, e);
    if (status == STATUS_OK)
        status = disk_exists(disk_real(), config->dir, SECRET_FILE, &exists, e);
    if (status != STATUS_OK)
        return status;
    if (exists)
        return read_secret(path, is_new, secret, e);
    if (is_new)
        return make_secret(path, secret, e);
    return fail(e, STATUS_INVALID,
                "set cluster-secret-file (or cluster-secret): it must be the "
                "same on all nodes of the cluster; or --cluster-init to make a "
                "new cluster");
}

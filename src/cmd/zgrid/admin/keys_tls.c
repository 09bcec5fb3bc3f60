//  keys_tls: see keys_tls.h.
//  SPDX-License-Identifier: MPL-2.0
#include "keys_tls.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text/text.h"
#include "host/security/secret_file.h"
#include "keys_authority.h"
#include "keys_files.h"
#include "keys_members.h"

#define S_CERTIFICATES_MAX (1 << 20) // Bytes

//  What tls.crt contained when the command started.
typedef struct {
    char path[PATH_ROOM];
    buf_t text;
    certificate_origin_t origin;
    authority_t authority;
} current_t;

static bool
s_read_current (buf_t *why, const char *directory, current_t *current)
{
    if (!keys_path (why, current->path, directory, "tls.crt", "")
        || (access (current->path, F_OK) == 0
            && !public_file_read (current->path, S_CERTIFICATES_MAX, &current->text, why)))
        return false;
    current->origin = certificate_origin (buf_bytes (&current->text));
    return authority_find (&current->authority, buf_bytes (&current->text), why);
}

static void
s_clear_current (current_t *current)
{
    secret_file_forget (&current->text); // Some users keep the key in the same file.
    authority_clear (&current->authority);
}

static bool
s_write_file (buf_t *why, const char *path, const buf_t *text)
{
    return access (path, F_OK) == 0 ? secret_file_replace (path, buf_bytes (text), why)
                                    : keys_create_shared (why, path, buf_bytes (text));
}

static bool
s_make_certificate (buf_t *why, const keys_tls_t *self, const current_t *current, buf_t *certificate,
                    buf_t *key)
{
    const authority_t *authority = &current->authority;
    buf_t hosts = BUF_INIT;
    keys_members_hosts (self->endpoints, self->members, &hosts);
    buf_add (&hosts, "", 1);
    bool good = (!hosts.failed || text_fail (why, "out of memory"))
                && certificate_make ((const char *) hosts.data,
                                     self->members ? bytes_of (NULL, 0) : buf_bytes (&current->text),
                                     authority->key.size ? authority : NULL, certificate, key, why);
    buf_clear (&hosts);
    //  The authority stays even if its key is missing, so that a renewal with the key can return to it.
    if (authority->certificate.size)
        buf_add (certificate, authority->certificate.data, authority->certificate.size);
    return good && (!certificate->failed || text_fail (why, "out of memory"));
}

static bool
s_write_certificate (const tool_t *tool, buf_t *why, const keys_tls_t *self, const current_t *current)
{
    char key_path[PATH_ROOM];
    buf_t certificate = BUF_INIT, key = BUF_INIT;
    bool good = keys_path (why, key_path, self->directory, "tls.key", "")
                && s_make_certificate (why, self, current, &certificate, &key)
                && keys_keep_copy (tool, why, key_path) && keys_keep_copy (tool, why, current->path)
                && s_write_file (why, key_path, &key) && s_write_file (why, current->path, &certificate);
    buf_clear (&certificate);
    secret_file_forget (&key);
    return good
           && (chmod (current->path, 0644) == 0
               || text_fail (why, "%s: %s", current->path, strerror (errno)));
}

bool
keys_tls_create (const tool_t *tool, buf_t *why, keys_tls_t *self)
{
    current_t current = { .origin = CERTIFICATE_NONE };
    if (!keys_path (why, current.path, self->directory, "tls.crt", ""))
        return false;
    //  An existing certificate may come from the operator's own authority.
    if (!certificate_is_possible () || access (current.path, F_OK) == 0)
        return true;
    bool created = keys_authority_create (why, self->directory, self->admin_key, &current.authority,
                                          self->authority_key);
    bool good = created && s_write_certificate (tool, why, self, &current);
    if (created && !good)
        unlink (self->authority_key);
    if (!good)
        self->authority_key[0] = 0;
    s_clear_current (&current);
    return good;
}

#define S_SELF_SIGN "add --self-signed and give every client the new certificate before you reload"

//  Fails if the result would be a self-signed certificate that the clients of the current one reject.
static bool
s_check_lockout (buf_t *why, const keys_tls_t *self, const current_t *current)
{
    char key_path[PATH_ROOM];
    if (!keys_path (why, key_path, self->directory, "tls.key", ""))
        return false;
    bool had_certificate = access (current->path, F_OK) == 0 || access (key_path, F_OK) == 0;
    if (current->authority.key.size || self->is_self_signed || !had_certificate)
        return true;
    if (*current->authority.id)
        return text_fail (
            why,
            "%s was not renewed, because %s, the key of its certificate authority, was not "
            "found; pass --key with the admin's key file that it is stored beside, or " S_SELF_SIGN,
            current->path, self->authority_key);
    if (current->origin == CERTIFICATE_FROM_AUTHORITY)
        return text_fail (why,
                          "%s was not renewed, because it was issued by another certificate authority; renew "
                          "it there, or " S_SELF_SIGN,
                          current->path);
    if (current->origin == CERTIFICATE_NONE)
        return text_fail (why,
                          "%s was not renewed, because it is missing or is not a PEM certificate; copy it "
                          "again from a member, or " S_SELF_SIGN,
                          current->path);
    return text_fail (why,
                      "%s was not renewed, because it is self-signed and clients would reject a new one; run "
                      "zgrid keys ca first, or " S_SELF_SIGN,
                      current->path);
}

bool
keys_tls_renew (const tool_t *tool, buf_t *why, keys_tls_t *self)
{
    current_t current = { .origin = CERTIFICATE_NONE };
    authority_t *authority = &current.authority;
    bool good = s_read_current (why, self->directory, &current);
    if (good && current.origin == CERTIFICATE_NONE
        && (!*self->endpoints || (current.text.size && !self->members)))
        good = text_fail (why,
                          "cannot tell which hosts to cover, because %s is missing or is not a PEM "
                          "certificate with LF or CRLF line endings; list them with --members",
                          current.path);
    good = good
           && (!*authority->id || self->is_self_signed
               || keys_authority_load (tool, why, self->directory, authority, self->authority_key))
           && s_check_lockout (why, self, &current) && s_write_certificate (tool, why, self, &current);
    self->clients_need_copy = !authority->key.size || !authority->is_issuer;
    if (good && !authority->key.size)
        tool_warn (tool, "%s is self-signed, so every client needs the new certificate before you reload%s",
                   current.path,
                   *authority->id ? "" : "; after zgrid keys ca, later renewals will not affect clients");
    else if (good && self->clients_need_copy)
        tool_warn (tool,
                   "%s is now signed by its certificate authority, so clients whose copy lacks that "
                   "authority will reject it; if you have not updated them since zgrid keys ca, do "
                   "so before you reload",
                   current.path);
    s_clear_current (&current);
    return good;
}

//  Reads the result back, because a damaged block would hide an authority that follows it.
static bool
s_append_authority (buf_t *why, current_t *current, const authority_t *authority)
{
    buf_t *text = &current->text;
    if (text->data[text->size - 1] != '\n')
        buf_add_text (text, "\n");
    buf_add (text, authority->certificate.data, authority->certificate.size);
    return authority_find (&current->authority, buf_bytes (text), why)
           && (strcmp (current->authority.id, authority->id) == 0
               || text_fail (why, "%s: the file is truncated or damaged; copy it again from a member",
                             current->path));
}

static bool
s_add_authority (const tool_t *tool, buf_t *why, keys_tls_t *self, current_t *current)
{
    authority_t authority = { .is_issuer = false };
    bool created = keys_authority_create (why, self->directory, self->admin_key, &authority,
                                          self->authority_key);
    bool ready = created && s_append_authority (why, current, &authority)
                 && keys_keep_copy (tool, why, current->path);
    if (created && !ready)
        unlink (self->authority_key);
    authority_clear (&authority);
    self->clients_need_copy = true;
    return ready && s_write_file (why, current->path, &current->text);
}

static bool
s_confirm_authority (const tool_t *tool, buf_t *why, keys_tls_t *self, current_t *current)
{
    if (!*current->authority.id)
        return text_fail (why,
                          "%s: was issued by another certificate authority, and was not changed; to switch "
                          "to a new one, add --replace",
                          current->path);
    return keys_authority_load (tool, why, self->directory, &current->authority, self->authority_key)
           && (current->authority.key.size
               || text_fail (
                   why,
                   "%s: already has a certificate authority, but its key %s was not found; pass "
                   "--key with the admin's key file that it is stored beside, or add --replace if it "
                   "is lost",
                   current->path, self->authority_key));
}

bool
keys_tls_add_authority (const tool_t *tool, buf_t *why, keys_tls_t *self, bool replace)
{
    current_t current = { .origin = CERTIFICATE_NONE };
    bool good = s_read_current (why, self->directory, &current);
    if (good && current.origin == CERTIFICATE_NONE)
        good = text_fail (why, "%s: is missing or is not a PEM certificate; create one with zgrid keys tls",
                          current.path);
    else if (good && !replace && (*current.authority.id || current.origin == CERTIFICATE_FROM_AUTHORITY))
        good = s_confirm_authority (tool, why, self, &current);
    else if (good)
        good = s_add_authority (tool, why, self, &current);
    s_clear_current (&current);
    return good;
}

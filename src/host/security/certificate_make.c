//  certificate_make: see certificate_make.h.
//  SPDX-License-Identifier: MPL-2.0
#include "certificate_make.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/text/endpoint.h"
#include "base/text/text.h"
#include "secret_file.h"

void
authority_clear (authority_t *self)
{
    buf_clear (&self->certificate);
    secret_file_forget (&self->key);
    *self = (authority_t) { .is_issuer = false };
}

#ifdef HAVE_OPENSSL

#    include <arpa/inet.h>
#    include <openssl/err.h>
#    include <openssl/pem.h>
#    include <openssl/rand.h>
#    include <openssl/x509v3.h>

#    define S_AUTHORITY_PREFIX "zgrid CA "
//  Replacing an authority means updating every client, so it must outlast the cluster.
#    define S_AUTHORITY_DAYS 36500
#    define S_NAME_MAX (ENDPOINT_HOST_MAX + 8)
//  The most bytes of names in a certificate. Java rejects handshake messages that are larger than 32 KiB.
#    define S_NAMES_MAX 16384

//  Clients reject a wildcard directly below a top-level domain, so the domain must have a dot.
static bool
s_write_wildcard (bytes_t text, char name[S_NAME_MAX], buf_t *why)
{
    endpoint_t domain;
    if (endpoint_read_host (bytes_after (text, 2), &domain) || domain.kind != ENDPOINT_NAME
        || !strchr (domain.host, '.'))
        return text_fail (why, "%.*s: invalid wildcard; use the form *.example.com", (int) text.size,
                          (const char *) text.data);
    snprintf (name, S_NAME_MAX, "DNS:*.%s", domain.host);
    return true;
}

//  "DNS:a" or "IP:10.0.0.1"; "" if the endpoint has no host. False: see why.
static bool
s_write_name (bytes_t text, char name[S_NAME_MAX], buf_t *why)
{
    endpoint_t endpoint;
    const char *fault = endpoint_read (text, &endpoint);
    if (fault)
        return text_fail (why, "%.*s: %s", (int) text.size, (const char *) text.data, fault);
    size_t host = strlen (endpoint.host), brackets = endpoint.kind == ENDPOINT_IPV6;
    bool number = endpoint.kind == ENDPOINT_IPV4 || brackets;
    *name = 0;
    if (endpoint.kind == ENDPOINT_NAME || number)
        snprintf (name, S_NAME_MAX, "%s:%.*s", number ? "IP" : "DNS", (int) (host - 2 * brackets),
                  endpoint.host + brackets);
    return true;
}

static bool
s_extend (X509 *certificate, X509 *issuer, int which, const char *value)
{
    X509V3_CTX context;
    X509V3_set_ctx (&context, issuer, certificate, NULL, NULL, 0);
    X509V3_set_ctx_nodb (&context);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid (NULL, &context, which, value);
    bool added = extension && X509_add_ext (certificate, extension, -1) == 1;
    X509_EXTENSION_free (extension);
    return added;
}

//  Sets the fields that servers and authorities have in common.
static bool
s_fill (X509 *certificate, X509 *issuer, EVP_PKEY *key, const char *prefix, int days)
{
    uint64_t serial = 0;
    char common[32];
    X509_NAME *subject = X509_get_subject_name (certificate);
    if (RAND_bytes ((unsigned char *) &serial, sizeof serial) != 1)
        return false;
    //  Clients look up what they trust by its subject, so each has another one
    snprintf (common, sizeof common, "%s%016" PRIx64, prefix, serial);
    return ASN1_INTEGER_set_uint64 (X509_get_serialNumber (certificate), serial >> 1 | 1)
           && X509_set_version (certificate, 2)
           //  Members' clocks may differ
           && X509_time_adj_ex (X509_getm_notBefore (certificate), -1, 0, NULL)
           && X509_time_adj_ex (X509_getm_notAfter (certificate), days, 0, NULL)
           && X509_NAME_add_entry_by_txt (subject, "CN", MBSTRING_ASC, (const unsigned char *) common, -1, -1,
                                          0)
           && X509_set_issuer_name (certificate, X509_get_subject_name (issuer))
           && X509_set_pubkey (certificate, key)
           && s_extend (certificate, issuer, NID_ext_key_usage, "serverAuth")
           && s_extend (certificate, issuer, NID_subject_key_identifier, "hash");
}

static bool
s_fill_server (X509 *certificate, X509 *issuer, EVP_PKEY *key, const char *names)
{
    return s_fill (certificate, issuer, key, "zgrid ", CERTIFICATE_DAYS)
           && s_extend (certificate, issuer, NID_basic_constraints, "critical,CA:FALSE")
           && s_extend (certificate, issuer, NID_key_usage, "critical,digitalSignature")
           && s_extend (certificate, issuer, NID_subject_alt_name, names)
           //  Strict verification requires this, and is the default since Python 3.13.
           && (issuer == certificate
               || s_extend (certificate, issuer, NID_authority_key_identifier, "keyid:always"));
}

//  Moves what was written to memory into a buffer, and wipes it there.
static bool
s_move_out (BIO *bio, bool written, buf_t *out)
{
    char *text = NULL;
    long size = bio ? BIO_get_mem_data (bio, &text) : 0;
    if (written && size > 0)
        buf_add (out, text, (size_t) size);
    if (size > 0)
        OPENSSL_cleanse (text, (size_t) size);
    BIO_free (bio);
    return written && size > 0 && !out->failed;
}

//  False: see why.
static bool
s_fail (buf_t *why)
{
    const char *reason = ERR_reason_error_string (ERR_peek_last_error ());
    text_printf (why, "cannot create a certificate: %s", reason ? reason : "out of memory");
    ERR_clear_error ();
    return false;
}

static bool
s_write_certificate (const X509 *certificate, buf_t *out)
{
    BIO *bio = BIO_new (BIO_s_mem ());
    return s_move_out (bio, bio && PEM_write_bio_X509 (bio, certificate), out);
}

//  Generates a key pair, and appends its private key to `out`. Returns NULL on failure.
static EVP_PKEY *
s_make_key (buf_t *out)
{
    EVP_PKEY *pair = EVP_EC_gen ("P-256");
    BIO *bio = BIO_new (BIO_s_mem ());
    if (s_move_out (bio, pair && bio && PEM_write_bio_PKCS8PrivateKey (bio, pair, NULL, NULL, 0, NULL, NULL),
                    out))
        return pair;
    EVP_PKEY_free (pair);
    return NULL;
}

static BIO *
s_open_text (bytes_t text)
{
    return text.size ? BIO_new_mem_buf (text.data, (int) text.size) : NULL;
}

static X509 *
s_read_next (BIO *bio)
{
    X509 *certificate = bio ? PEM_read_bio_X509 (bio, NULL, NULL, NULL) : NULL;
    ERR_clear_error (); // The end of the text counts as an error
    return certificate;
}

static X509 *
s_read_first (bytes_t text)
{
    BIO *bio = s_open_text (text);
    X509 *first = s_read_next (bio);
    BIO_free (bio);
    return first;
}

static EVP_PKEY *
s_read_key (bytes_t text)
{
    char no_passphrase[] = ""; // Without one, OpenSSL would prompt on the terminal.
    BIO *bio = s_open_text (text);
    EVP_PKEY *key = bio ? PEM_read_bio_PrivateKey (bio, NULL, NULL, no_passphrase) : NULL;
    BIO_free (bio);
    return key;
}

//  Returns false, and leaves `id` unchanged, unless the certificate is one of zgrid's authorities.
static bool
s_read_authority_id (const X509 *certificate, char id[AUTHORITY_ID_SIZE + 1])
{
    char name[64] = "";
    size_t prefix = strlen (S_AUTHORITY_PREFIX);
    X509_NAME_get_text_by_NID (X509_get_subject_name (certificate), NID_commonName, name, sizeof name);
    if (strlen (name) != prefix + AUTHORITY_ID_SIZE || strncmp (name, S_AUTHORITY_PREFIX, prefix) != 0
        || strspn (name + prefix, "0123456789abcdef") != AUTHORITY_ID_SIZE)
        return false;
    memcpy (id, name + prefix, AUTHORITY_ID_SIZE + 1);
    return true;
}

bool
authority_make (authority_t *self, buf_t *why)
{
    EVP_PKEY *pair = s_make_key (&self->key);
    X509 *made = X509_new ();
    bool good = pair && made && s_fill (made, made, pair, S_AUTHORITY_PREFIX, S_AUTHORITY_DAYS)
                && s_extend (made, made, NID_basic_constraints, "critical,CA:TRUE,pathlen:0")
                && s_extend (made, made, NID_key_usage, "critical,keyCertSign")
                && X509_sign (made, pair, EVP_sha256 ()) != 0 && s_read_authority_id (made, self->id)
                && s_write_certificate (made, &self->certificate);
    X509_free (made);
    EVP_PKEY_free (pair);
    return good || s_fail (why);
}

bool
authority_find (authority_t *self, bytes_t text, buf_t *why)
{
    BIO *bio = s_open_text (text);
    X509 *first = s_read_first (text);
    bool good = true;
    for (X509 *certificate; good && first && (certificate = s_read_next (bio)); X509_free (certificate)) {
        if (!s_read_authority_id (certificate, self->id))
            continue;
        self->is_issuer = X509_check_issued (certificate, first) == X509_V_OK;
        buf_reset (&self->certificate);
        good = s_write_certificate (certificate, &self->certificate);
    }
    X509_free (first);
    BIO_free (bio);
    return good || s_fail (why);
}

bool
authority_can_sign (const authority_t *self)
{
    X509 *certificate = s_read_first (buf_bytes (&self->certificate));
    EVP_PKEY *key = s_read_key (buf_bytes (&self->key));
    bool matches = certificate && key && X509_check_private_key (certificate, key) == 1;
    ERR_clear_error ();
    X509_free (certificate);
    EVP_PKEY_free (key);
    return matches;
}

//  Appends a server certificate for these names.
static bool
s_issue (EVP_PKEY *pair, const char *names, const authority_t *authority, buf_t *out)
{
    X509 *made = X509_new ();
    X509 *issuer = authority ? s_read_first (buf_bytes (&authority->certificate)) : made;
    EVP_PKEY *signer = authority ? s_read_key (buf_bytes (&authority->key)) : pair;
    bool good = made && issuer && signer && s_fill_server (made, issuer, pair, names)
                && X509_sign (made, signer, EVP_sha256 ()) != 0 && s_write_certificate (made, out);
    if (authority) {
        X509_free (issuer);
        EVP_PKEY_free (signer);
    }
    X509_free (made);
    return good;
}

//  Appends a name to a list such as "DNS:a,IP:10.0.0.1", unless it is empty or already there.
static void
s_list_name (buf_t *names, const char *name)
{
    for (size_t at = 0; at < names->size;) {
        const uint8_t *comma = memchr (names->data + at, ',', names->size - at);
        size_t size = comma ? (size_t) (comma - names->data) - at : names->size - at;
        if (bytes_is (bytes_of (names->data + at, size), name))
            return;
        at += size + 1;
    }
    if (*name)
        text_printf (names, ",%s", name);
}

//  Converts a host to the form of s_write_name. Returns false for other names, such as email addresses.
static bool
s_convert_name (const GENERAL_NAME *host, char name[S_NAME_MAX])
{
    if (host->type != GEN_DNS && host->type != GEN_IPADD)
        return false;
    const ASN1_STRING *value = host->type == GEN_DNS ? host->d.dNSName : host->d.iPAddress;
    const unsigned char *data = ASN1_STRING_get0_data (value);
    int size = ASN1_STRING_length (value);
    if (host->type == GEN_DNS)
        return size > 0 && snprintf (name, S_NAME_MAX, "DNS:%.*s", size, (const char *) data) < S_NAME_MAX
               && !strchr (name, ',');
    snprintf (name, S_NAME_MAX, "IP:");
    return (size == 4 || size == 16)
           && inet_ntop (size == 4 ? AF_INET : AF_INET6, data, name + 3, S_NAME_MAX - 3);
}

//  Lists the hosts of all certificates in `previous`.
static void
s_list_previous (buf_t *names, bytes_t previous)
{
    BIO *bio = s_open_text (previous);
    for (X509 *certificate; (certificate = s_read_next (bio)); X509_free (certificate)) {
        GENERAL_NAMES *hosts = X509_get_ext_d2i (certificate, NID_subject_alt_name, NULL, NULL);
        for (int at = 0; at < sk_GENERAL_NAME_num (hosts); at++) {
            char name[S_NAME_MAX];
            if (s_convert_name (sk_GENERAL_NAME_value (hosts, at), name))
                s_list_name (names, name);
        }
        GENERAL_NAMES_free (hosts);
    }
    BIO_free (bio);
}

//  Writes all names of the new certificate as a null-terminated list. False: see why.
static bool
s_list_names (buf_t *names, const char *endpoints, bytes_t previous, buf_t *why)
{
    buf_add_text (names, "DNS:localhost,IP:127.0.0.1,IP:::1");
    for (const char *at = endpoints; *at;) {
        char name[S_NAME_MAX];
        size_t size = strcspn (at, ",");
        bytes_t host = bytes_of (at, size);
        if (!(certificate_is_wildcard (at) ? s_write_wildcard (host, name, why)
                                           : s_write_name (host, name, why)))
            return false;
        s_list_name (names, name);
        at += size + (at[size] == ',');
    }
    s_list_previous (names, previous);
    if (names->size > S_NAMES_MAX)
        return text_fail (
            why,
            "too many hosts for one TLS certificate; use a wildcard in --members, such as *.example.com");
    buf_add (names, "", 1);
    return !names->failed || s_fail (why);
}

bool
certificate_is_possible (void)
{
    return true;
}

certificate_origin_t
certificate_origin (bytes_t text)
{
    X509 *first = s_read_first (text);
    certificate_origin_t origin = first ? CERTIFICATE_SELF_SIGNED : CERTIFICATE_NONE;
    if (first && X509_NAME_cmp (X509_get_subject_name (first), X509_get_issuer_name (first)) != 0)
        origin = CERTIFICATE_FROM_AUTHORITY;
    X509_free (first);
    return origin;
}

bool
certificate_make (const char *endpoints, bytes_t previous, const authority_t *issuer, buf_t *certificate,
                  buf_t *key, buf_t *why)
{
    EVP_PKEY *pair = s_make_key (key);
    buf_t names = BUF_INIT;
    bool good = (pair || s_fail (why)) && s_list_names (&names, endpoints, previous, why)
                && (s_issue (pair, (const char *) names.data, issuer, certificate) || s_fail (why));
    buf_clear (&names);
    EVP_PKEY_free (pair);
    return good;
}

#else

bool
certificate_is_possible (void)
{
    return false;
}

certificate_origin_t
certificate_origin (bytes_t text)
{
    (void) text;
    return CERTIFICATE_NONE;
}

bool
authority_make (authority_t *self, buf_t *why)
{
    (void) self;
    return text_fail (why, "this build of zgrid does not support TLS");
}

bool
authority_find (authority_t *self, bytes_t text, buf_t *why)
{
    (void) self;
    (void) text;
    return text_fail (why, "this build of zgrid does not support TLS");
}

bool
authority_can_sign (const authority_t *self)
{
    (void) self;
    return false;
}

bool
certificate_make (const char *endpoints, bytes_t previous, const authority_t *issuer, buf_t *certificate,
                  buf_t *key, buf_t *why)
{
    (void) issuer;
    (void) endpoints;
    (void) previous;
    (void) certificate;
    (void) key;
    return text_fail (why, "this build of zgrid does not support TLS");
}

#endif

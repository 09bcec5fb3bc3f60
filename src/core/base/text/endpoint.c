//  endpoint: see endpoint.h.
//  SPDX-License-Identifier: MPL-2.0
#include "endpoint.h"

#include <stdlib.h>

#include <stdio.h>
#include <strings.h>

#include "text.h"

#define S_SCHEME "tcp://"
#define S_GROUPS 8 // Of an IPv6 address
#define S_LABEL_MAX 63

static const char s_scheme[] = "must start with tcp://, ipc:// or inproc://";
static const char s_form[] = "is not a valid address: expected tcp://HOST:PORT";

//  ------------------------------------------------------------------------------------------------
//  Addresses

//  Four numbers from 0 to 255.
static bool
s_read_ipv4 (bytes_t text, uint8_t address[4])
{
    size_t at = 0;
    for (unsigned part = 0; part < 4; part++) {
        unsigned number = 0, digits = 0;
        if (part && (at >= text.size || text.data[at++] != '.'))
            return false;
        for (; at < text.size && text_is_digit (text.data[at]) && digits < 4; at++, digits++)
            number = number * 10 + (unsigned) (text.data[at] - '0');
        if (digits == 0 || digits > 3 || number > 255)
            return false;
        address[part] = (uint8_t) number;
    }
    return at == text.size;
}

//  Parses groups up to the end or to "::". Returns their number; more than S_GROUPS: invalid.
static unsigned
s_read_groups (bytes_t text, size_t *at, uint8_t address[16])
{
    unsigned count = 0;
    while (*at < text.size && count < S_GROUPS) {
        size_t start = *at;
        unsigned group = 0;
        for (; *at < text.size && text_hex_digit (text.data[*at]) >= 0; ++*at)
            group = group << 4 | (unsigned) text_hex_digit (text.data[*at]);
        if (*at < text.size && text.data[*at] == '.') { // It must end with an IPv4 address
            *at = text.size;
            bool good = count <= S_GROUPS - 2 && s_read_ipv4 (bytes_after (text, start), address + 2 * count);
            return good ? count + 2 : S_GROUPS + 1;
        }
        if (*at == start || *at - start > 4)
            return S_GROUPS + 1;
        address[2 * count] = (uint8_t) (group >> 8);
        address[2 * count + 1] = (uint8_t) group;
        count++;
        if (*at == text.size)
            break;
        if (text.data[*at] != ':' || *at + 1 == text.size)
            return S_GROUPS + 1;
        if (text.data[*at + 1] == ':')
            break;
        ++*at;
    }
    return count;
}

//  A zone names a network interface. Only the characters of RFC 6874 are allowed, because others, such as the
//  comma, have a meaning in URLs and in lists of endpoints.
static bool
s_is_zone (bytes_t zone)
{
    for (size_t at = 0; at < zone.size; at++) {
        uint8_t letter = zone.data[at] | 0x20, byte = zone.data[at];
        bool is_alphanumeric = (letter >= 'a' && letter <= 'z') || (byte >= '0' && byte <= '9');
        if (!is_alphanumeric && byte != '-' && byte != '.' && byte != '_' && byte != '~')
            return false;
    }
    return zone.size > 0;
}

//  Accepts and ignores a zone after %.
static bool
s_read_ipv6 (bytes_t text, uint8_t address[16])
{
    const uint8_t *zone = text.size ? memchr (text.data, '%', text.size) : NULL;
    if (zone && !s_is_zone (bytes_after (text, (size_t) (zone + 1 - text.data))))
        return false;
    if (zone)
        text.size = (size_t) (zone - text.data);
    uint8_t after[16] = { 0 };
    size_t at = 0;
    memset (address, 0, 16);
    unsigned before = bytes_has_prefix (text, "::") ? 0 : s_read_groups (text, &at, address);
    if (at == text.size)
        return text.size && before == S_GROUPS;
    if (before >= S_GROUPS || !bytes_has_prefix (bytes_after (text, at), "::"))
        return false;
    at += 2;
    unsigned count = s_read_groups (text, &at, after);
    if (at != text.size || before + count >= S_GROUPS)
        return false;
    memcpy (address + 16 - 2 * count, after, 2 * count);
    return true;
}

//  True for names of hosts and network interfaces.
static bool
s_is_name (bytes_t text)
{
    size_t label = 0;
    for (size_t at = 0; at < text.size; at++) {
        uint8_t byte = text.data[at];
        bool letter = (byte >= 'a' && byte <= 'z') || (byte >= 'A' && byte <= 'Z') || text_is_digit (byte)
                      || byte == '_' || (byte == '-' && label);
        label = letter ? label + 1 : 0;
        if ((!letter && (byte != '.' || at == 0 || text.data[at - 1] == '.')) || label > S_LABEL_MAX)
            return false;
    }
    return text.size > 0;
}

static bool
s_is_numeric (bytes_t text)
{
    for (size_t at = 0; at < text.size; at++)
        if (!text_is_digit (text.data[at]) && text.data[at] != '.')
            return false;
    return true;
}

//  Parses a host without brackets.
static const char *
s_read_host (bytes_t text, endpoint_t *self)
{
    bool colon = text.size && memchr (text.data, ':', text.size);
    if (text.size == 0)
        return "has no host; use * for all addresses";
    if (text.size > ENDPOINT_HOST_MAX - 2)
        return "has a host name that is too long";
    if (text.size == 1 && text.data[0] == '*')
        self->kind = ENDPOINT_ALL;
    else if (colon && s_read_ipv6 (text, self->address))
        self->kind = ENDPOINT_IPV6;
    else if (colon)
        return "has an invalid IPv6 address";
    else if (s_read_ipv4 (text, self->address + 12))
        self->kind = ENDPOINT_IPV4;
    else if (s_is_numeric (text))
        return "has an invalid IPv4 address";
    else if (s_is_name (text)) {
        self->kind = ENDPOINT_NAME;
        if (text.size == 9 && strncasecmp ((const char *) text.data, "localhost", 9) == 0)
            s_read_ipv4 (bytes_str ("127.0.0.1"), self->address + 12);
    } else
        return "has invalid characters in its host name";
    snprintf (self->host, sizeof self->host, colon ? "[%.*s]" : "%.*s", (int) text.size,
              (const char *) text.data);
    return NULL;
}

//  ------------------------------------------------------------------------------------------------
//  Endpoints

static const char *
s_read_port (bytes_t text, endpoint_t *self)
{
    unsigned number = 0;
    if (text.size == 1 && text.data[0] == '*')
        return NULL;
    for (size_t at = 0; at < text.size; at++) {
        if (!text_is_digit (text.data[at]) || number > UINT16_MAX)
            return "has an invalid port: expected 0 to 65535, or *";
        number = number * 10 + (unsigned) (text.data[at] - '0');
    }
    self->port = (uint16_t) number;
    return text.size && number <= UINT16_MAX ? NULL : "has an invalid port: expected 0 to 65535, or *";
}

//  Explains a text without a known scheme.
static const char *
s_explain_scheme (bytes_t text)
{
    if (text.size >= 6 && strncasecmp ((const char *) text.data, S_SCHEME, 6) == 0)
        return "must start with tcp:// in lowercase";
    return s_scheme;
}

//  Distinguishes an IPv6 address without brackets from several endpoints in one.
static const char *
s_explain_colons (bytes_t host)
{
    for (size_t at = 0; at + 2 < host.size; at++)
        if (memcmp (host.data + at, "://", 3) == 0)
            return "contains several endpoints; where a list is allowed, separate them with commas";
    for (size_t at = 0; at < host.size && host.data[at] != '%'; at++)
        if (text_hex_digit (host.data[at]) < 0 && host.data[at] != ':' && host.data[at] != '.')
            return s_form;
    return "needs brackets around the IPv6 address, as in tcp://[::1]:3320";
}

const char *
endpoint_read (bytes_t text, endpoint_t *self)
{
    *self = (endpoint_t) { .kind = ENDPOINT_INSIDE };
    if (text.size && memchr (text.data, 0, text.size))
        return s_form;
    if (bytes_has_prefix (text, "ipc://") || bytes_has_prefix (text, "inproc://"))
        return text.data[text.size - 1] == '/' ? "has no name after ://" : NULL;
    if (!bytes_has_prefix (text, S_SCHEME))
        return s_explain_scheme (text);
    bytes_t rest = bytes_after (text, sizeof S_SCHEME - 1);
    size_t colon = rest.size;
    while (colon && rest.data[colon - 1] != ':')
        colon--;
    if (colon < 2 || rest.data[rest.size - 1] == ']')
        return s_form;
    bytes_t host = bytes_of (rest.data, colon - 1);
    bool bracketed = host.size > 2 && host.data[0] == '[' && host.data[host.size - 1] == ']';
    if (bracketed)
        host = bytes_of (host.data + 1, host.size - 2);
    else if (memchr (host.data, ':', host.size))
        return s_explain_colons (host);
    const char *fault = s_read_host (host, self);
    if (!fault && bracketed && self->kind != ENDPOINT_IPV6)
        fault = "has brackets around a host that is not an IPv6 address";
    return fault ? fault : s_read_port (bytes_after (rest, colon), self);
}

const char *
endpoint_read_tcp (bytes_t text, endpoint_t *self)
{
    const char *fault = endpoint_read (text, self);
    return fault == s_scheme || (!fault && self->kind == ENDPOINT_INSIDE)
               ? "must start with tcp://, as in tcp://127.0.0.1:3320"
               : fault;
}

const char *
endpoint_read_remote (bytes_t text, endpoint_t *self)
{
    const char *fault = endpoint_read_tcp (text, self);
    if (fault)
        return fault;
    if (self->port == 0)
        return s_form;
    return endpoint_is_wildcard (self) ? "is a wildcard address; use a specific address" : NULL;
}

const char *
endpoint_read_host (bytes_t text, endpoint_t *self)
{
    *self = (endpoint_t) { .port = 0 };
    for (size_t at = 0; at + 2 < text.size; at++)
        if (memcmp (text.data + at, "://", 3) == 0)
            return "is an endpoint; give only the host, such as 10.0.0.5 or cache1.example";
    bool bracketed = text.size > 2 && text.data[0] == '[' && text.data[text.size - 1] == ']';
    const char *fault = s_read_host (bracketed ? bytes_of (text.data + 1, text.size - 2) : text, self);
    bool colon = text.size && memchr (text.data, ':', text.size);
    if (fault && colon)
        return "is not a valid host; give it without a port, such as 10.0.0.5, cache1.example or ::1";
    return fault;
}

bool
endpoint_write (const endpoint_t *self, char *text, size_t room)
{
    int size = self->port ? snprintf (text, room, S_SCHEME "%s:%u", self->host, (unsigned) self->port)
                          : snprintf (text, room, S_SCHEME "%s:*", self->host);
    return self->kind != ENDPOINT_INSIDE && size > 0 && (size_t) size < room;
}

//  ::ffff:a.b.c.d is equal to a.b.c.d.
static bool
s_is_mapped (const endpoint_t *self)
{
    static const uint8_t s_prefix[12] = { [10] = 0xff, [11] = 0xff };
    return self->kind == ENDPOINT_IPV6 && memcmp (self->address, s_prefix, sizeof s_prefix) == 0;
}

static bool
s_is_localhost (const endpoint_t *self)
{
    return self->kind == ENDPOINT_NAME && strcasecmp (self->host, "localhost") == 0;
}

bool
endpoint_is_loopback (const endpoint_t *self)
{
    static const uint8_t s_one[16] = { [15] = 1 };
    switch (self->kind) {
        case ENDPOINT_INSIDE:
            return true;
        case ENDPOINT_IPV4:
            return self->address[12] == 127;
        case ENDPOINT_IPV6:
            return memcmp (self->address, s_one, sizeof s_one) == 0
                   || (s_is_mapped (self) && self->address[12] == 127);
        case ENDPOINT_NAME:
            return s_is_localhost (self);
        case ENDPOINT_ALL:
            break;
    }
    return false;
}

bool
endpoint_is_near (const char *address)
{
    endpoint_t endpoint;
    const char *port = strrchr (address, ':');
    return port && !endpoint_read_host (bytes_of (address, (size_t) (port - address)), &endpoint)
           && endpoint_is_loopback (&endpoint);
}

bool
endpoint_is_wildcard (const endpoint_t *self)
{
    static const uint8_t s_zero[4] = { 0 };
    bool zero = memcmp (self->address + 12, s_zero, 4) == 0;
    if (self->kind == ENDPOINT_IPV4 || s_is_mapped (self))
        return zero;
    for (size_t at = 0; at < 12; at++)
        zero = zero && self->address[at] == 0;
    return self->kind == ENDPOINT_ALL || (self->kind == ENDPOINT_IPV6 && zero);
}

static bool
s_is_ipv4 (const endpoint_t *self)
{
    return self->kind == ENDPOINT_IPV4 || s_is_mapped (self) || s_is_localhost (self);
}

bool
endpoint_covers (const endpoint_t *self, const endpoint_t *other)
{
    if (self->kind == ENDPOINT_INSIDE || other->kind == ENDPOINT_INSIDE)
        return false;
    bool six = self->kind == ENDPOINT_IPV6, other_six = other->kind == ENDPOINT_IPV6;
    if (endpoint_is_wildcard (self)) // [::] includes IPv4
        return six || !other_six;
    if (s_is_ipv4 (self) && s_is_ipv4 (other))
        return memcmp (self->address + 12, other->address + 12, 4) == 0;
    if (six && other_six)
        return memcmp (self->address, other->address, sizeof self->address) == 0;
    return strcasecmp (self->host, other->host) == 0;
}

uint16_t
endpoint_port (const char *text)
{
    const char *colon = strrchr (text, ':');
    return colon ? (uint16_t) strtoul (colon + 1, NULL, 10) : 0;
}

//  keys: makes and shows the files of keys and users (core/protocol/security/keys.h, users.h). Works on files
//  alone, without a server.
//  SPDX-License-Identifier: MPL-2.0
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sodium.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <termios.h>
#include <unistd.h>
#include <zmq.h>

#include "base/text/endpoint.h"
#include "base/text/text.h"
#include "host/security/certificate_make.h"
#include "host/security/key_pair.h"
#include "host/security/password.h"
#include "host/security/secret_file.h"
#include "host/sync_name.h"
#include "protocol/security/users.h"
#include "cmd/zgrid/command_line/commands.h"
#include "cmd/zgrid/command_line/context.h"
#include "keys_files.h"
#include "keys_members.h"
#include "keys_tls.h"

#define S_KEYS_DIR KEYS_CONFIG_DIR "/keys"
#define S_PATH_MAX PATH_ROOM
#define S_PASSWORD_MAX 1023                  // Bytes
#define S_PASSWORD_ROOM (S_PASSWORD_MAX + 2) // With the end of the line
#define S_PEER_PORT "3330"

static struct {
    bool password, z85, replace, self_signed;
    const char *members, *folder;
} s_options;

//  ------------------------------------------------------------------------------------------------
//  Files

static int
s_fail (const tool_t *self, buf_t *why)
{
    buf_add (why, "", 1);
    int code = tool_complain (self, "%s", why->failed ? "out of memory" : (const char *) why->data);
    buf_clear (why);
    return code == EXIT_USAGE ? EXIT_REFUSED : code;
}

static bool
s_copy_path (buf_t *why, char path[S_PATH_MAX], const char *given)
{
    if (snprintf (path, S_PATH_MAX, "%s", given) < S_PATH_MAX)
        return true;
    return text_fail (why, "the key file path is too long");
}

//  Creates a folder that may be there already.
static bool
s_make_folder (buf_t *why, const char *folder, mode_t mode)
{
    if (mkdir (folder, mode) == 0 ? sync_name (folder) : errno == EEXIST)
        return true;
    return text_fail (why, "%s: %s", folder, strerror (errno));
}

//  The path of a key file among one's own contexts, whose folder is created if need be.
static bool
s_own_path (buf_t *why, char path[S_PATH_MAX], const char *name, bool make)
{
    char end[32];
    snprintf (end, sizeof end, "/%s.key", name);
    if (!context_path (path, end))
        text_printf (why, "cannot locate the default key file: set XDG_CONFIG_HOME or HOME, or pass --key");
    else if (make && !context_make_folder ())
        text_printf (why, "%s: %s", path, strerror (errno));
    else
        return true;
    return false;
}

static bool
s_read_cluster (buf_t *why, const char *path, cluster_keys_t *keys)
{
    buf_t text = BUF_INIT;
    bool good = secret_file_read (path, KEYS_FILE_MAX, &text, why)
                && keys_read_cluster (keys, path, buf_bytes (&text), why);
    secret_file_forget (&text);
    return good;
}

static bool
s_write_client (buf_t *why, const char *path, const client_key_t *key)
{
    buf_t text = BUF_INIT;
    buf_reserve (&text, sizeof *key + 512); // A growing buffer would leave copies
    keys_write_client (key, &text);
    bool good = !text.failed && secret_file_create (path, buf_bytes (&text), why);
    secret_file_forget (&text);
    return good;
}

static bool
s_read_endpoints (buf_t *why, const char *key_file, char endpoints[KEYS_ENDPOINTS_MAX + 1])
{
    client_key_t key;
    bool good = context_read_key (why, key_file, &key);
    if (good)
        memcpy (endpoints, key.endpoints, sizeof key.endpoints);
    sodium_memzero (&key, sizeof key);
    return good;
}

//  Takes the endpoints from --members, or else from the default key file.
static bool
s_find_endpoints (buf_t *why, char endpoints[KEYS_ENDPOINTS_MAX + 1])
{
    char path[S_PATH_MAX];
    if (s_options.members)
        return keys_members_endpoints (why, s_options.members, endpoints);
    return (s_own_path (why, path, "default", false) && s_read_endpoints (why, path, endpoints))
           || text_fail (why, "; alternatively, list the members with --members");
}

static int
s_print_made (const char *folder, const char *user, const char *path)
{
    return tool_print_json (json_pack ("{s:s, s:s, s:s?}", "folder", folder, "user", user, "key", path));
}

//  ------------------------------------------------------------------------------------------------
//  tls and ca

static void
s_print_authority_key (FILE *stream, const keys_tls_t *tls)
{
    fflush (stdout);
    if (*tls->authority_key)
        fprintf (stream, "%s  key of the certificate authority: back it up, and do not copy it to members\n",
                 tls->authority_key);
}

//  Without --members or a key file, there are no endpoints, and the current certificate supplies the hosts.
static bool
s_find_tls_endpoints (const tool_t *self, buf_t *why, char endpoints[KEYS_ENDPOINTS_MAX + 1])
{
    char path[S_PATH_MAX];
    //  --key is read even with --members, so that a typo is reported as such.
    if (self->key && !s_read_endpoints (why, self->key, endpoints))
        return false;
    bool uses_default = !self->key && context_path (path, "/default.key") && access (path, F_OK) == 0;
    return s_options.members || uses_default ? s_find_endpoints (why, endpoints) : true;
}

static int
s_tls (const tool_t *self, const char *directory)
{
    buf_t why = BUF_INIT;
    char endpoints[KEYS_ENDPOINTS_MAX + 1] = "";
    keys_tls_t tls = { .directory = directory,
                       .endpoints = endpoints,
                       .members = s_options.members,
                       .is_self_signed = s_options.self_signed };
    if (!s_find_tls_endpoints (self, &why, endpoints) || !keys_tls_renew (self, &why, &tls))
        return s_fail (self, &why);
    if (self->json)
        return tool_print_json (json_pack ("{s:s}", "folder", directory));
    //  Piped output must stay as it was released, and an unnecessary copy does no harm.
    printf ("%s/tls.crt  new TLS certificate: %scopy it and tls.key to members, then run zgrid reload\n",
            directory, tls.clients_need_copy || !isatty (STDOUT_FILENO) ? "copy it to clients, " : "");
    return EXIT_DONE;
}

static int
s_ca (const tool_t *self, const char *directory)
{
    buf_t why = BUF_INIT;
    keys_tls_t tls = { .directory = directory, .admin_key = self->key ? self->key : getenv ("ZGRID_KEY") };
    if (!keys_tls_add_authority (self, &why, &tls, s_options.replace))
        return s_fail (self, &why);
    if (self->json)
        return tool_print_json (json_pack ("{s:s, s:s}", "folder", directory, "ca_key", tls.authority_key));
    printf ("%s/tls.crt  %s\n", directory,
            tls.clients_need_copy
                ? "added a certificate authority: copy the file to members and clients before you "
                  "next run zgrid keys tls"
                : "already has a certificate authority");
    s_print_authority_key (stdout, &tls);
    return EXIT_DONE;
}

//  ------------------------------------------------------------------------------------------------
//  new

//  What `keys new` may create in the directory. After a failure, it removes those that were not there before.
static const char *const s_new_files[] = { "cluster.key", "users", "tls.key", "tls.crt", "zgrid.conf" };
enum { NEW_CLUSTER_KEY, NEW_USERS, NEW_TLS_KEY, NEW_TLS_CERTIFICATE, NEW_SETTINGS, NEW_FILES };
typedef struct {
    char paths[NEW_FILES][S_PATH_MAX];
    bool exists[NEW_FILES];
} new_files_t;

static bool
s_check_absent (buf_t *why, const char *folder, new_files_t *files)
{
    struct stat about;
    for (unsigned at = 0; at < NEW_FILES; at++) {
        if (!keys_path (why, files->paths[at], folder, s_new_files[at], ""))
            return false;
        files->exists[at] = lstat (files->paths[at], &about) == 0;
    }
    //  The operator may have provided a certificate with its key, and a configuration.
    for (unsigned at = 0; at <= (files->exists[NEW_TLS_CERTIFICATE] ? NEW_USERS : NEW_TLS_KEY); at++)
        if (files->exists[at])
            return text_fail (why, "%s: already exists and was not changed", files->paths[at]);
    return true;
}

static void
s_remove_new_files (const new_files_t *files, const keys_tls_t *tls)
{
    for (unsigned at = 0; at < NEW_FILES; at++)
        if (!files->exists[at])
            unlink (files->paths[at]);
    if (*tls->authority_key)
        unlink (tls->authority_key);
}

static bool
s_write_folder (buf_t *why, const char *folder, const cluster_keys_t *keys, const client_key_t *admin)
{
    char path[S_PATH_MAX], hex[KEYS_HEX_MAX];
    buf_t text = BUF_INIT;
    buf_reserve (&text, 1024);
    keys_write_cluster (keys, &text);
    bool good = keys_path (why, path, folder, "cluster.key", "") && !text.failed
                && keys_create_shared (why, path, buf_bytes (&text));
    secret_file_forget (&text);
    public_key_t half;
    keys_public (&admin->secret, &half);
    keys_to_hex (half.bytes, hex);
    text_printf (&text,
                 "#  Users and permissions: NAME key=HEX PERMISSION... (add users with zgrid keys user)\n"
                 "%s key=%s admin\n",
                 admin->user, hex);
    good = good && keys_path (why, path, folder, "users", "") && !text.failed
           && keys_create_shared (why, path, buf_bytes (&text));
    buf_clear (&text);
    return good;
}

//  Reads the hosts that clients connect to: how many, and cluster.seeds from them. 0: their ports differ, so
//  that no file fits all members.
static unsigned
s_read_members (const char *endpoints, buf_t *seeds, uint16_t *port, bool *ipv6)
{
    unsigned count = 0;
    for (const char *at = endpoints; *at;) {
        endpoint_t member;
        size_t size = strcspn (at, ",");
        if (endpoint_read_remote (bytes_of (at, size), &member) || (count && member.port != *port))
            return 0;
        *port = member.port;
        *ipv6 = *ipv6 || member.kind == ENDPOINT_IPV6;
        text_printf (seeds, "%stcp://%s:" S_PEER_PORT, count++ ? "," : "", member.host);
        at += size + (at[size] == ',');
    }
    return count;
}

//  The settings of zgridd for these members, the same for all: each finds out which of them it is. The ports
//  are those of doc/deploying.md.
static bool
s_write_settings (buf_t *why, const char *folder, const char *endpoints, char path[S_PATH_MAX])
{
    char whole[PATH_MAX];
    buf_t seeds = BUF_INIT, text = BUF_INIT;
    uint16_t port = 0;
    bool ipv6 = false;
    unsigned count = s_read_members (endpoints, &seeds, &port, &ipv6);
    bool good = keys_path (why, path, folder, "zgrid.conf", "");
    if (!good || count == 0 || access (path, F_OK) == 0 || !realpath (folder, whole)) {
        path[0] = 0;
        buf_clear (&seeds);
        return good;
    }
    const char *all = ipv6 ? "[::]" : "*", *quote = strchr (whole, '"') ? "'" : "\"";
    text_printf (&text,
                 "#  zgridd configuration, identical on all members (see man zgrid.conf)\n"
                 "node\n"
                 "    keys = %s%s%s\n"
                 "    client = tcp://%s:%u\n"
                 "    peer = tcp://%s:" S_PEER_PORT "\n"
                 "    storage_peer = tcp://%s:3400\n",
                 quote, whole, quote, all, port, all, all);
    text_printf (&text, "cluster\n    seeds = %.*s\n    expect = %u\n    move_endpoint = tcp://%s:3331\n",
                 (int) seeds.size, (const char *) seeds.data, count / 2 + 1, all);
    //  Only the packaged service is known to have this data directory, and to be the machine's only member
    bool service = strcmp (whole, S_KEYS_DIR) == 0 || strcmp (whole, KEYS_CONFIG_DIR) == 0;
    text_printf (&text, "storage\n%s    path = /var/lib/zgrid\n", service ? "" : "#");
    text_printf (&text,
                 "    endpoint = tcp://%s:3500\n"
                 "pubsub\n    endpoint = tcp://%s:3321\n    mesh_endpoint = tcp://%s:3332\n",
                 all, all, all);
    if (certificate_is_possible ())
        text_printf (&text, "http\n    endpoint = tcp://%s:9320\n", all);
    good = !text.failed && !seeds.failed && secret_file_create (path, buf_bytes (&text), why);
    if (good && chmod (path, 0644) != 0) {
        text_printf (why, "%s: %s", path, strerror (errno));
        good = false;
    }
    buf_clear (&seeds);
    buf_clear (&text);
    return good;
}

//  Creates all files or none. The lock keeps a failure from removing the files of a concurrent command.
//  `settings` receives the path of the configuration, or is NULL if none is wanted.
static bool
s_create_all (const tool_t *self, buf_t *why, const cluster_keys_t *keys, const client_key_t *admin,
              keys_tls_t *tls, char *settings)
{
    const char *folder = tls->directory;
    bool had_folder = access (folder, F_OK) == 0;
    if (!s_make_folder (why, folder, 0755))
        return false;
    int lock = open (folder, O_RDONLY | O_CLOEXEC);
    if (lock >= 0)
        (void) flock (lock, LOCK_EX);
    new_files_t files;
    bool has_begun = s_check_absent (why, folder, &files) && s_write_client (why, tls->admin_key, admin);
    bool good = has_begun && s_write_folder (why, folder, keys, admin) && keys_tls_create (self, why, tls)
                && (!settings || s_write_settings (why, folder, admin->endpoints, settings));
    if (has_begun && !good) {
        unlink (tls->admin_key);
        s_remove_new_files (&files, tls);
    }
    if (!good && !had_folder)
        rmdir (folder);
    if (lock >= 0)
        close (lock);
    return good;
}

static void
s_print_created (const char *folder, const char *settings, const char *path)
{
    printf ("%s/cluster.key  cluster secrets: copy this directory to every member and keep it private\n",
            folder);
    printf ("%s/users        users and their permissions\n", folder);
    if (certificate_is_possible ())
        printf ("%s/tls.crt      TLS certificate: copy it to clients\n", folder);
    if (*settings)
        printf ("%s   configuration for zgridd -c, identical on every member\n", settings);
    printf ("%s  key file of the admin user\n", path);
}

static int
s_new (tool_t *self, const char *folder)
{
    buf_t why = BUF_INIT;
    char settings[S_PATH_MAX] = "";
    char path[S_PATH_MAX];
    cluster_keys_t keys = { .server_count = 1, .member_count = 1 };
    client_key_t admin = { .user = "admin", .server_count = 1 };
    public_key_t half;
    key_pair_new (&keys.server[0], &admin.server[0]);
    key_pair_new (&keys.member[0], &half);
    key_pair_new (&admin.secret, &half);
    bool good = keys_members_endpoints (&why, s_options.members ? s_options.members : "127.0.0.1",
                                        admin.endpoints)
                && (self->key ? s_copy_path (&why, path, self->key)
                              : s_own_path (&why, path, "default", true));
    if (good && access (path, F_OK) == 0) {
        text_printf (&why, "%s: already exists and was not changed; choose another file with --key", path);
        good = false;
    }
    //  With a wildcard, the other hosts are not the complete list that cluster.seeds and cluster.expect need.
    bool lists_members = s_options.members && !strstr (s_options.members, "*.");
    keys_tls_t tls = {
        .directory = folder, .endpoints = admin.endpoints, .members = s_options.members, .admin_key = path
    };
    good = good && s_create_all (self, &why, &keys, &admin, &tls, lists_members ? settings : nullptr);
    sodium_memzero (&keys, sizeof keys);
    sodium_memzero (&admin, sizeof admin);
    if (!good)
        return s_fail (self, &why);
    if (self->json)
        return tool_print_json (json_pack ("{s:s, s:s, s:s, s:s?}", "folder", folder, "user", "admin", "key",
                                           path, "ca_key", *tls.authority_key ? tls.authority_key : NULL));
    s_print_created (folder, settings, path);
    s_print_authority_key (stderr, &tls); // Scripts depend on the lines of standard output.
    return EXIT_DONE;
}

//  ------------------------------------------------------------------------------------------------
//  rotate

static bool
s_replace_cluster (buf_t *why, const char *path, const cluster_keys_t *keys)
{
    buf_t text = BUF_INIT;
    buf_reserve (&text, 1024); // A growing buffer would leave copies
    keys_write_cluster (keys, &text);
    bool good = !text.failed && secret_file_replace (path, buf_bytes (&text), why);
    secret_file_forget (&text);
    return good;
}

//  Replaces the key that admits members. That of the server, which clients know, stays.
static int
s_rotate (const tool_t *self, const char *folder)
{
    buf_t why = BUF_INIT;
    char path[S_PATH_MAX];
    cluster_keys_t keys;
    public_key_t half;
    bool good = keys_path (&why, path, folder, "cluster.key", "") && s_read_cluster (&why, path, &keys);
    if (good) {
        keys.member_count = 1;
        key_pair_new (&keys.member[0], &half);
        good = keys_keep_copy (self, &why, path) && s_replace_cluster (&why, path, &keys);
    }
    sodium_memzero (&keys, sizeof keys);
    if (!good)
        return s_fail (self, &why);
    if (self->json)
        return tool_print_json (json_pack ("{s:s}", "folder", folder));
    printf ("%s: replaced the member key; copy the file to every member, then run zgrid reload\n", path);
    return EXIT_DONE;
}

//  ------------------------------------------------------------------------------------------------
//  server

//  Adds a second server key, or drops the first one. False: see why.
static bool
s_change_servers (const tool_t *self, buf_t *why, const char *path, cluster_keys_t *keys, bool adds)
{
    public_key_t half;
    if (adds == (keys->server_count == KEYS_TWO))
        return text_fail (
            why, "%s: %s", path,
            adds ? "already has two server keys; run zgrid keys server drop to remove the old one"
                 : "has only one server key; run zgrid keys server add to create a new one");
    if (adds)
        key_pair_new (&keys->server[1], &half);
    else
        keys->server[0] = keys->server[1];
    keys->server_count = adds ? KEYS_TWO : 1;
    return (adds || keys_keep_copy (self, why, path)) && s_replace_cluster (why, path, keys);
}

static int
s_server_step (const tool_t *self, const char *folder, bool adds)
{
    buf_t why = BUF_INIT;
    char path[S_PATH_MAX], hex[KEYS_HEX_MAX];
    cluster_keys_t keys;
    public_key_t newest;
    bool good = keys_path (&why, path, folder, "cluster.key", "") && s_read_cluster (&why, path, &keys)
                && s_change_servers (self, &why, path, &keys, adds);
    if (good)
        keys_public (&keys.server[keys.server_count - 1], &newest);
    sodium_memzero (&keys, sizeof keys);
    if (!good)
        return s_fail (self, &why);
    keys_to_hex (newest.bytes, hex);
    if (self->json)
        return tool_print_json (json_pack ("{s:s, s:s}", "folder", folder, "server", hex));
    if (adds)
        printf (
            "%s: added a second server key; copy the file to every member and restart them one at a time\n"
            "then put the line `server %s` in each client key file (zgrid keys server update FILE...)\n",
            path, hex);
    else
        printf ("%s: removed the old server key; copy the file to every member, then run zgrid reload\n",
                path);
    return EXIT_DONE;
}

//  Lets a user's key file name the newest server key alone. False: see why.
static bool
s_update_client (buf_t *why, const char *path, const cluster_keys_t *keys)
{
    client_key_t key;
    buf_t text = BUF_INIT;
    buf_reserve (&text, sizeof key + 512); // A growing buffer would leave copies
    bool good = context_read_key (why, path, &key);
    if (good) {
        key.server_count = 1;
        keys_public (&keys->server[keys->server_count - 1], &key.server[0]);
        keys_write_client (&key, &text);
        good = !text.failed && secret_file_replace (path, buf_bytes (&text), why);
    }
    sodium_memzero (&key, sizeof key);
    secret_file_forget (&text);
    return good;
}

static int
s_server_update (const tool_t *self, const char *folder)
{
    buf_t why = BUF_INIT;
    char path[S_PATH_MAX];
    cluster_keys_t keys;
    bool good = keys_path (&why, path, folder, "cluster.key", "") && s_read_cluster (&why, path, &keys);
    char endpoints[KEYS_ENDPOINTS_MAX + 1];
    for (int at = 2; good && at < self->operand_count; at++) // No file changes unless all can be read
        good = s_read_endpoints (&why, self->operands[at], endpoints);
    for (int at = 2; good && at < self->operand_count; at++) {
        good = s_update_client (&why, self->operands[at], &keys);
        if (good && !self->json)
            printf ("%s: updated to the newest server key\n", self->operands[at]);
    }
    sodium_memzero (&keys, sizeof keys);
    if (!good)
        return s_fail (self, &why);
    return self->json ? tool_print_json (json_pack ("{s:s}", "folder", folder)) : EXIT_DONE;
}

static int
s_server (const tool_t *self, const char *folder)
{
    const char *step = self->operand_count > 1 ? self->operands[1] : "";
    bool adds = strcmp (step, "add") == 0;
    if ((adds || strcmp (step, "drop") == 0) && self->operand_count <= 3)
        return s_server_step (self, self->operand_count == 3 ? self->operands[2] : folder, adds);
    if (strcmp (step, "update") == 0 && self->operand_count > 2)
        return s_server_update (self, folder);
    return tool_complain (self, "usage: zgrid keys server add [DIR] | update FILE... | drop [DIR]");
}

//  ------------------------------------------------------------------------------------------------
//  user

//  Reads a line from stdin; on a terminal without showing it. False: there is none.
static bool
s_prompt_password (buf_t *why, char password[S_PASSWORD_ROOM])
{
    struct termios before, silent;
    bool terminal = tcgetattr (STDIN_FILENO, &before) == 0;
    if (terminal) {
        silent = before;
        silent.c_lflag &= ~(tcflag_t) ECHO;
        fputs ("password: ", stderr);
        tcsetattr (STDIN_FILENO, TCSAFLUSH, &silent);
    }
    bool good = fgets (password, S_PASSWORD_ROOM, stdin) != NULL;
    if (terminal) {
        tcsetattr (STDIN_FILENO, TCSAFLUSH, &before);
        fputc ('\n', stderr);
    }
    size_t size = good ? strcspn (password, "\r\n") : 0;
    bool whole = size <= S_PASSWORD_MAX;
    password[size] = 0;
    if (size == 0)
        text_printf (why, "no password on standard input");
    else if (!whole)
        text_printf (why, "the password is too long; the maximum is %d bytes", S_PASSWORD_MAX);
    return size != 0 && whole;
}

//  A server only warns about a doubtful pattern, so that it still starts with an existing file.
static bool
s_check_new_line (buf_t *why, bytes_t line)
{
    users_t *alone = users_read ("", line, why);
    const char *doubt = alone ? strchr (users_warning (alone), ' ') : nullptr; // After the file and line
    bool good = alone && (!doubt || text_fail (why, "the user was not added:%s", doubt));
    users_destroy (&alone);
    return good;
}

//  Adds a user's line to the file, if the whole file is right with it.
static bool
s_add_line (buf_t *why, const char *path, const char *proof, const tool_t *self)
{
    buf_t text = BUF_INIT;
    bool good = secret_file_read (path, USERS_FILE_MAX, &text, why);
    if (good && text.size && text.data[text.size - 1] != '\n')
        buf_add (&text, "\n", 1);
    size_t start = text.size;
    text_printf (&text, "%s %s", self->operands[1], proof);
    for (int at = 2; at < self->operand_count; at++)
        text_printf (&text, " %s", self->operands[at]);
    buf_add (&text, "\n", 1);
    users_t *users = good && !text.failed ? users_read (path, buf_bytes (&text), why) : NULL;
    good = users && s_check_new_line (why, bytes_after (buf_bytes (&text), start))
           && secret_file_replace (path, buf_bytes (&text), why);
    if (good && *users_warning (users))
        fprintf (stderr, "warning: %s\n", users_warning (users));
    users_destroy (&users);
    secret_file_forget (&text);
    return good;
}

//  The user's line for a password.
static bool
s_prove_password (buf_t *why, char *proof, size_t room)
{
    char password[S_PASSWORD_ROOM], hash[PASSWORD_HASH_MAX];
    bool good = s_prompt_password (why, password);
    if (good && !password_hash (bytes_str (password), hash)) {
        text_printf (why, "out of memory");
        good = false;
    }
    if (good)
        snprintf (proof, room, "password=%s", hash);
    sodium_memzero (password, sizeof password);
    return good;
}

//  What the new user's key file says of the cluster: the same as one's own, unless told otherwise.
static bool
s_find_cluster (buf_t *why, const tool_t *self, const char *folder, client_key_t *key)
{
    char path[S_PATH_MAX];
    cluster_keys_t keys;
    if (!keys_path (why, path, folder, "cluster.key", "") || !s_read_cluster (why, path, &keys))
        return false;
    //  Of two server keys the newer one, so that the file is still good when the old one is gone
    key->server_count = 1;
    keys_public (&keys.server[keys.server_count - 1], &key->server[0]);
    sodium_memzero (&keys, sizeof keys);
    return s_find_endpoints (why, key->endpoints);
}

static int
s_user (tool_t *self, const char *folder)
{
    buf_t why = BUF_INIT;
    char path[S_PATH_MAX], users[S_PATH_MAX], proof[PASSWORD_HASH_MAX + 16], hex[KEYS_HEX_MAX];
    const char *name = self->operands[1], *wrong = keys_check_user (bytes_str (name));
    if (wrong)
        return tool_complain (self, "%s", wrong);
    if (!keys_path (&why, users, folder, "users", ""))
        return s_fail (self, &why);
    if (s_options.password) {
        if (!s_prove_password (&why, proof, sizeof proof) || !s_add_line (&why, users, proof, self))
            return s_fail (self, &why);
        if (self->json)
            return s_print_made (folder, name, NULL);
        printf ("%s: user %s added; copy the file to every member, then run zgrid reload\n", users, name);
        return EXIT_DONE;
    }
    client_key_t key = { .server_count = 0 };
    public_key_t half;
    snprintf (key.user, sizeof key.user, "%s", name);
    key_pair_new (&key.secret, &half);
    keys_to_hex (half.bytes, hex);
    snprintf (proof, sizeof proof, "key=%s", hex);
    //  The key file first: without it the line would be of no use
    bool good = (self->key ? s_copy_path (&why, path, self->key) : keys_path (&why, path, ".", name, ".key"))
                && s_find_cluster (&why, self, folder, &key) && s_write_client (&why, path, &key);
    if (good && !s_add_line (&why, users, proof, self)) {
        unlink (path);
        good = false;
    }
    sodium_memzero (&key, sizeof key);
    if (!good)
        return s_fail (self, &why);
    if (self->json)
        return s_print_made (folder, name, path);
    printf ("%s: user %s added; copy the file to every member, then run zgrid reload\n"
            "%s: the user's key file\n",
            users, name, path);
    return EXIT_DONE;
}

//  ------------------------------------------------------------------------------------------------
//  show

//  The options of ZeroMQ's sockets.
static int
s_show_z85 (const tool_t *self, const client_key_t *key, const public_key_t *half)
{
    char server[KEYS_Z85_MAX], public[KEYS_Z85_MAX], secret[KEYS_Z85_MAX];
    int code = EXIT_DONE;
    zmq_z85_encode (server, key->server[0].bytes, KEYS_SIZE);
    zmq_z85_encode (public, half->bytes, KEYS_SIZE);
    zmq_z85_encode (secret, key->secret.bytes, KEYS_SIZE);
    if (self->json)
        code = tool_print_json (json_pack ("{s:s, s:s, s:s}", "ZMQ_CURVE_SERVERKEY", server,
                                           "ZMQ_CURVE_PUBLICKEY", public, "ZMQ_CURVE_SECRETKEY", secret));
    else
        printf ("ZMQ_CURVE_SERVERKEY %s\nZMQ_CURVE_PUBLICKEY %s\nZMQ_CURVE_SECRETKEY %s\n", server, public,
                secret);
    sodium_memzero (secret, sizeof secret);
    return code;
}

static int
s_show_key (const tool_t *self, const client_key_t *key, const public_key_t *half)
{
    char hex[KEYS_HEX_MAX];
    json_t *servers = json_array ();
    for (unsigned at = 0; at < key->server_count; at++) {
        keys_to_hex (key->server[at].bytes, hex);
        json_array_append_new (servers, json_string (hex));
    }
    keys_to_hex (half->bytes, hex);
    if (self->json)
        return tool_print_json (json_pack ("{s:s, s:s, s:o, s:s}", "user", key->user, "key", hex, "server",
                                           servers, "endpoints", key->endpoints));
    terminal_printf (stdout, "user       %s\nkey        %s\n", key->user, hex);
    for (size_t at = 0; at < json_array_size (servers); at++)
        printf ("server     %s\n", json_string_value (json_array_get (servers, at)));
    terminal_printf (stdout, "endpoints  %s\n", key->endpoints);
    json_decref (servers);
    return EXIT_DONE;
}

static int
s_show (tool_t *self)
{
    buf_t why = BUF_INIT;
    char path[S_PATH_MAX];
    client_key_t key;
    public_key_t half;
    const char *given = self->operand_count > 1 ? self->operands[1] : self->key;
    if ((given ? !s_copy_path (&why, path, given) : !s_own_path (&why, path, "default", false))
        || !context_read_key (&why, path, &key))
        return s_fail (self, &why);
    keys_public (&key.secret, &half);
    int code = s_options.z85 ? s_show_z85 (self, &key, &half) : s_show_key (self, &key, &half);
    sodium_memzero (&key, sizeof key);
    return code;
}

//  The deployment guide and the packaged configuration keep the keys in a subdirectory. Without one,
//  `keys new` writes them to /etc/zgrid itself, and keys that are there always take precedence.
static const char *
s_default_dir (void)
{
    bool subdirectory = access (S_KEYS_DIR, F_OK) == 0 && access (KEYS_CONFIG_DIR "/cluster.key", F_OK) != 0;
    return subdirectory ? S_KEYS_DIR : KEYS_CONFIG_DIR;
}

//  An operand overrides --dir and --key.
static const char *
s_effective_options (const tool_t *tool)
{
    const char *verb = tool->operands[0];
    bool has_operand = tool->operand_count > 1;
    if (strcmp (verb, "tls") == 0)
        return has_operand ? "json|members|key|self-signed" : "json|members|key|self-signed|dir";
    if (strcmp (verb, "new") == 0)
        return has_operand ? "json|members|key" : "json|members|key|dir";
    if (strcmp (verb, "user") == 0)
        return s_options.password ? "json|password|dir" : "json|members|key|dir";
    if (strcmp (verb, "show") == 0)
        return has_operand ? "json|z85" : "json|z85|key";
    if (strcmp (verb, "ca") == 0)
        return has_operand ? "json|replace|key" : "json|replace|key|dir";
    if (strcmp (verb, "server") == 0)
        has_operand = tool->operand_count > 2 && strcmp (tool->operands[1], "update") != 0;
    return has_operand ? "json" : "json|dir";
}

COMMAND (
    keys, HELP_SECURITY + 3, 1, -1,
    "new [DIR] [--members HOST,...] | keys user NAME PERMISSION... [--password] [--dir DIR] | keys "
    "show [FILE] [--z85] | keys tls [DIR] [--members HOST,...] [--self-signed] | "
    "keys ca [DIR] [--replace] | keys rotate [DIR] | keys server add [DIR] | "
    "keys server update FILE... [--dir DIR] | "
    "keys server drop [DIR]",
    "Create and manage credentials, users and TLS certificates", .is_local = true,
    .effective_options = s_effective_options,
    .examples = "keys new --members 10.0.0.1,10.0.0.2,10.0.0.3\nkeys user app read:catalog",
    OPTIONS (
        STRING ("members", "HOST,...", s_options.members,
                "The cluster's members, in any form that --server accepts"),
        STRING ("dir", "DIR", s_options.folder, "Key directory (default: /etc/zgrid/keys or /etc/zgrid)"),
        FLAG ("password", s_options.password, "Read a password from stdin instead of creating a key"),
        FLAG ("replace", s_options.replace, "Create a new certificate authority even if there is one"),
        FLAG ("self-signed", s_options.self_signed,
              "Renew without a certificate authority, so that every client needs a copy"),
        FLAG ("z85", s_options.z85, "Print the keys as ZeroMQ socket options, including the secret key")))
{
    const char *word = tool->operands[0];
    const char *folder = s_options.folder ? s_options.folder : s_default_dir ();
    const char *target = tool->operand_count == 2 ? tool->operands[1] : folder;
    if (!key_pair_start ())
        return tool_complain (tool, "cannot get random bytes from the operating system");
    if (strcmp (word, "new") == 0 && tool->operand_count <= 2)
        return s_new (tool, target);
    if (strcmp (word, "user") == 0 && tool->operand_count >= 2)
        return s_user (tool, folder);
    if (strcmp (word, "show") == 0 && tool->operand_count <= 2)
        return s_show (tool);
    if (strcmp (word, "tls") == 0 && tool->operand_count <= 2)
        return s_tls (tool, target);
    if (strcmp (word, "ca") == 0 && tool->operand_count <= 2)
        return s_ca (tool, target);
    if (strcmp (word, "rotate") == 0 && tool->operand_count <= 2)
        return s_rotate (tool, target);
    if (strcmp (word, "server") == 0)
        return s_server (tool, folder);
    return tool_complain (
        tool, "keys requires a subcommand: new, user, show, tls, ca, rotate or server; see zgrid help keys");
}

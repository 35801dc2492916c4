/*
 * kv-client: puts, gets, lists and deletes keys of a Sundial cluster, with nothing but idl/kv.x and libtirpc.
 *
 *     rpcgen -C kv.x
 *     cc $(pkg-config --cflags libtirpc) kv-client.c kv_clnt.c kv_xdr.c $(pkg-config --libs libtirpc) -o kv-client
 *
 *     ./kv-client localhost 9001 put mykey "Hello World"
 *     ./kv-client localhost 9001 get mykey
 *     ./kv-client localhost 9001 range a z
 *     ./kv-client localhost 9001 ls user/ user0
 *     ./kv-client localhost 9001 del mykey
 *     ./kv-client one,two,three 9001 get mykey
 *     ./kv-client localhost 9001,9002,9003 get mykey
 *     ./kv-client unix /run/sundial.sock get mykey
 *
 * `range` excludes its end. `ls` prints one line for all keys below user/a/. Several servers are tried in turn until one
 * responds. The Unix socket belongs to `kv_client relay`.
 *
 * Exit code: 0 done, 1 no such key, 2 wrong usage, 3 failed. A write that has failed was not carried out, unless
 * the message says that it may have been.
 */
#include <netdb.h>
#include <rpc/rpc.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/un.h>
#include <unistd.h>

#include "kv.h"

enum { DONE = 0, NOT_FOUND = 1, WRONG_USAGE = 2, FAILED = 3 };
enum { ROUNDS = 5, PAUSE_US = 200000, SERVERS_MAX = 16 };

static const struct timeval call_timeout = { .tv_sec = 5 };

/* The servers, the one that is called, and how often the call under way has failed. */
struct cluster {
    char *hosts[SERVERS_MAX], *ports[SERVERS_MAX];
    int count, current, failures;
    CLIENT *client;
    bool is_writing;
    bool is_unsure; /* a try may have been carried out, so a refusal of a later one proves nothing */
};

static void fail(const char *what, const char *why)
{
    fprintf(stderr, "kv-client: %s: %s\n", what, why);
    exit(FAILED);
}

/* Since the address has a port, clnttcp_create does not ask a portmapper for it. */
static CLIENT *connect_tcp(const char *host, const char *port)
{
    struct addrinfo hints = { .ai_family = AF_INET, .ai_socktype = SOCK_STREAM };
    struct addrinfo *found;
    int socket = RPC_ANYSOCK;

    if (getaddrinfo(host, port, &hints, &found) != 0) {
        rpc_createerr.cf_stat = RPC_UNKNOWNHOST;
        return NULL;
    }
    CLIENT *client = clnttcp_create((struct sockaddr_in *)found->ai_addr, KV_PROGRAM, KV_V1, &socket, 0, 0);

    freeaddrinfo(found);
    return client;
}

static CLIENT *connect_unix(const char *path)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    int socket = RPC_ANYSOCK;

    strncpy(address.sun_path, path, sizeof address.sun_path - 1);
    return clntunix_create(&address, KV_PROGRAM, KV_V1, &socket, 0, 0);
}

static void give_up(const struct cluster *cluster, const char *what, const char *why)
{
    if (cluster->is_unsure)
        fprintf(stderr, "kv-client: %s: an earlier try may have been carried out\n", what);
    fail(what, why);
}

/* Turns to the next server, after a pause where all have had their turn. False: they were asked often enough. */
static bool move_on(struct cluster *cluster)
{
    if (++cluster->failures >= ROUNDS * cluster->count)
        return false;
    if (cluster->failures % cluster->count == 0)
        usleep(PAUSE_US);
    cluster->current = (cluster->current + 1) % cluster->count;
    return true;
}

static void connect_any(struct cluster *cluster)
{
    do {
        const char *host = cluster->hosts[cluster->current], *port = cluster->ports[cluster->current];

        cluster->client = strcmp(host, "unix") == 0 ? connect_unix(port) : connect_tcp(host, port);
    } while (cluster->client == NULL && move_on(cluster));
    if (cluster->client == NULL)
        give_up(cluster, cluster->hosts[cluster->current], clnt_spcreateerror("cannot connect"));
    clnt_control(cluster->client, CLSET_TIMEOUT, (char *)&call_timeout);
}

/*
 * Whether to make the same call again, at the next server: no reply came, for which status is NULL, or one that says so.
 *
 * A write is made again just as it was, with its session and sequence. If it was carried out the first time and
 * only the reply got lost, the servers remember: they answer with the first result instead of writing twice.
 */
static bool once_more(struct cluster *cluster, const kv_status *status)
{
    if (status != NULL && *status != KV_BUSY && *status != KV_UNAVAILABLE && *status != KV_UNCERTAIN) {
        cluster->failures = 0;
        return false;
    }
    if (status == NULL) {
        struct rpc_err error;

        /* A denial is a reply: the call was not carried out, and would be denied again. */
        clnt_geterr(cluster->client, &error);
        if (error.re_status == RPC_AUTHERROR)
            give_up(cluster, "denied", "no right to this call, or the server wants a certificate");
        clnt_perror(cluster->client, "kv-client");
    }
    if (cluster->is_writing && (status == NULL || *status == KV_UNCERTAIN))
        cluster->is_unsure = true;
    if (!move_on(cluster))
        return false;
    clnt_destroy(cluster->client);
    connect_any(cluster);
    return true;
}

/* The session of this process, and the number of its next write: one of each is enough for a program like this. */
static void number_write(kv_session session, u_quad_t *sequence)
{
    static kv_session own_session;
    static u_quad_t last_sequence;

    if (last_sequence == 0 && getrandom(own_session, sizeof own_session, 0) != sizeof own_session)
        fail("getrandom", "no random bytes");
    memcpy(session, own_session, sizeof own_session);
    *sequence = ++last_sequence;
}

static kv_key key_of(char *text)
{
    return (kv_key){ .kv_key_len = strlen(text), .kv_key_val = text };
}

static kv_value value_of(char *text)
{
    return (kv_value){ .kv_value_len = strlen(text), .kv_value_val = text };
}

/* Keys and values are bytes with a length: nothing ends them, and zero bytes may be among them. */
static void print_bytes(const char *bytes, u_int length)
{
    fwrite(bytes, 1, length, stdout);
}

static int put(struct cluster *cluster, char *key, char *value)
{
    kv_put_args args = { .key = key_of(key), .value = value_of(value), .condition.when = KV_ALWAYS };
    kv_put_res *res;

    cluster->is_writing = true;
    number_write(args.session, &args.sequence);
    do
        res = kv_put_1(&args, cluster->client);
    while (once_more(cluster, res == NULL ? NULL : &res->result.status));

    if (res == NULL)
        fail(key, "no reply; it may or may not have been written");
    if (res->result.status != KV_OK)
        give_up(cluster, key, res->result.kv_put_result_u.message);
    printf("revision %llu\n", (unsigned long long)res->result.kv_put_result_u.ok.revision);
    clnt_freeres(cluster->client, (xdrproc_t)xdr_kv_put_res, (char *)res);
    return DONE;
}

static int get(struct cluster *cluster, char *key)
{
    kv_get_args args = { .key = key_of(key), .consistency = KV_LINEARIZABLE };
    kv_get_res *res;

    do
        res = kv_get_1(&args, cluster->client);
    while (once_more(cluster, res == NULL ? NULL : &res->result.status));

    if (res == NULL)
        fail(key, "no reply");
    bool is_found = res->result.status == KV_OK;

    if (is_found) {
        kv_value *value = &res->result.kv_get_result_u.pair.value;

        print_bytes(value->kv_value_val, value->kv_value_len);
        putchar('\n');
    } else if (res->result.status != KV_NOT_FOUND) {
        fail(key, res->result.kv_get_result_u.message);
    }
    clnt_freeres(cluster->client, (xdrproc_t)xdr_kv_get_res, (char *)res);
    return is_found ? DONE : NOT_FOUND;
}

static int del(struct cluster *cluster, char *key)
{
    kv_delete_args args = { .key = key_of(key), .condition.when = KV_ALWAYS };
    kv_delete_res *res;

    cluster->is_writing = true;
    number_write(args.session, &args.sequence);
    do
        res = kv_delete_1(&args, cluster->client);
    while (once_more(cluster, res == NULL ? NULL : &res->result.status));

    if (res == NULL)
        fail(key, "no reply; it may or may not have been deleted");
    bool was_found = res->result.status == KV_OK;

    if (was_found)
        printf("revision %llu\n", (unsigned long long)res->result.kv_delete_result_u.ok.revision);
    else if (res->result.status != KV_NOT_FOUND)
        give_up(cluster, key, res->result.kv_delete_result_u.message);
    clnt_freeres(cluster->client, (xdrproc_t)xdr_kv_delete_res, (char *)res);
    return was_found ? DONE : NOT_FOUND;
}

static void print_pairs(const kv_range_ok *range)
{
    for (u_int i = 0; i < range->pairs.pairs_len; i++) {
        const kv_pair *pair = &range->pairs.pairs_val[i];

        print_bytes(pair->key.kv_key_val, pair->key.kv_key_len);
        putchar('\t');
        print_bytes(pair->value.kv_value_val, pair->value.kv_value_len);
        putchar('\n');
    }
}

/* The least key behind another one: the same with a zero byte at its end. */
static kv_key key_behind(const kv_key *key, char room[KV_KEY_MAX + 1])
{
    memcpy(room, key->kv_key_val, key->kv_key_len);
    room[key->kv_key_len] = 0;
    return (kv_key){ .kv_key_len = key->kv_key_len + 1, .kv_key_val = room };
}

/* A large range comes in several answers. All of them are read at the revision of the first, so they fit together. */
static int range(struct cluster *cluster, char *start, char *end)
{
    kv_range_args args = { .start = key_of(start), .end = key_of(end), .consistency = KV_LINEARIZABLE };
    char room[KV_KEY_MAX + 1];
    bool_t more;

    do {
        kv_range_res *res;

        do
            res = kv_range_1(&args, cluster->client);
        while (once_more(cluster, res == NULL ? NULL : &res->result.status));

        if (res == NULL)
            fail(start, "no reply");
        if (res->result.status != KV_OK)
            fail(start, res->result.kv_range_result_u.message);
        kv_range_ok *ok = &res->result.kv_range_result_u.ok;

        print_pairs(ok);
        more = ok->more;
        args.revision = ok->revision;
        if (more)
            args.start = key_behind(&ok->pairs.pairs_val[ok->pairs.pairs_len - 1].key, room);
        clnt_freeres(cluster->client, (xdrproc_t)xdr_kv_range_res, (char *)res);
    } while (more);
    return DONE;
}

static int ls(struct cluster *cluster, char *start, char *end)
{
    kv_list_args args = { .span = { key_of(start), key_of(end) }, .what = KV_LIST_LEVELS, .separator = '/' };
    char next[KV_KEY_MAX];

    do {
        kv_list_res *res;

        do
            res = kv_list_1(&args, cluster->client);
        while (once_more(cluster, res == NULL ? NULL : &res->result.status));

        if (res == NULL)
            fail(start, "no reply");
        if (res->result.status != KV_OK)
            fail(start, res->result.kv_list_result_u.message);
        kv_list_ok *ok = &res->result.kv_list_result_u.ok;

        for (u_int i = 0; i < ok->keys.keys_len; i++) {
            print_bytes(ok->keys.keys_val[i].kv_key_val, ok->keys.keys_val[i].kv_key_len);
            putchar('\n');
        }
        args.revision = ok->revision;
        args.from = (kv_key){ ok->next.kv_key_len, next };
        if (ok->next.kv_key_len > 0)
            memcpy(next, ok->next.kv_key_val, ok->next.kv_key_len);
        clnt_freeres(cluster->client, (xdrproc_t)xdr_kv_list_res, (char *)res);
    } while (args.from.kv_key_len > 0);
    return DONE;
}

static int run(struct cluster *cluster, char *command, int count, char **args)
{
    if (strcmp(command, "put") == 0 && count == 2)
        return put(cluster, args[0], args[1]);
    if (strcmp(command, "get") == 0 && count == 1)
        return get(cluster, args[0]);
    if (strcmp(command, "del") == 0 && count == 1)
        return del(cluster, args[0]);
    if (strcmp(command, "range") == 0 && count == 2)
        return range(cluster, args[0], args[1]);
    if (strcmp(command, "ls") == 0 && count == 2)
        return ls(cluster, args[0], args[1]);
    fprintf(stderr, "kv-client: not a command with its arguments: %s\n", command);
    return WRONG_USAGE;
}

static int split(char *list, char *items[SERVERS_MAX])
{
    int count = 0;

    for (char *item = strtok(list, ","); item != NULL && count < SERVERS_MAX; item = strtok(NULL, ","))
        items[count++] = item;
    return count;
}

int main(int argc, char **argv)
{
    struct cluster cluster = { 0 };
    int hosts = argc < 4 ? 0 : split(argv[1], cluster.hosts), ports = argc < 4 ? 0 : split(argv[2], cluster.ports);

    if (hosts == 0 || ports == 0 || (hosts != ports && hosts > 1 && ports > 1)) {
        fprintf(stderr, "usage: kv-client hosts ports put key value | get key | range start end | ls start end | del key\n");
        return WRONG_USAGE;
    }
    /* One host goes with each port, and one port with each host. */
    cluster.count = hosts > ports ? hosts : ports;
    for (int i = 0; i < cluster.count; i++) {
        cluster.hosts[i] = cluster.hosts[i % hosts];
        cluster.ports[i] = cluster.ports[i % ports];
    }
    signal(SIGPIPE, SIG_IGN); /* a server that has gone is no reason to end */
    connect_any(&cluster);
    int exit_code = run(&cluster, argv[3], argc - 4, argv + 4);

    clnt_destroy(cluster.client);
    return exit_code;
}

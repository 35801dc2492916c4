/*
 * kv-server: the service of idl/kv.x on stock rpcgen and libtirpc, to show that Sundial's clients can talk to it.
 *
 *     rpcgen -C kv.x, and -m instead of the server's main function:  rpcgen -C -m -o kv_svc.c kv.x
 *     cc $(pkg-config --cflags libtirpc) kv-server.c kv_svc.c kv_xdr.c $(pkg-config --libs libtirpc) -o kv-server
 *
 * It listens on a port of the loopback address that the system chooses, and prints it. It is one process with a list
 * in memory: it knows no older revisions, and it keeps no sessions, so a write that is sent twice is done twice.
 */
#include <arpa/inet.h>
#include <limits.h>
#include <netinet/in.h>
#include <rpc/rpc.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "kv.h"

enum { CLUSTER = 1, SERVER = 1, TERM = 1 };

/* The pairs, in the order of their keys. */
struct entry {
    struct entry *next;
    kv_pair pair;
};

static struct entry *entries;
static kv_revision store_revision;

/* In the output of rpcgen -m. */
void kv_program_1(struct svc_req *request, SVCXPRT *transport);

static kv_header header(void)
{
    return (kv_header){ .cluster = CLUSTER, .server = SERVER, .term = TERM, .revision = store_revision };
}

static char *copy(const char *bytes, u_int length)
{
    char *own = malloc(length + 1);

    if (own == NULL) {
        perror("kv-server");
        exit(EXIT_FAILURE);
    }
    return memcpy(own, bytes, length);
}

static int compare(const kv_key *a, const kv_key *b)
{
    u_int common = a->kv_key_len < b->kv_key_len ? a->kv_key_len : b->kv_key_len;
    int order = memcmp(a->kv_key_val, b->kv_key_val, common);

    return order != 0 ? order : (a->kv_key_len > b->kv_key_len) - (a->kv_key_len < b->kv_key_len);
}

/* The link to the first entry that is not before KEY: where KEY is, or where it would have to be. */
static struct entry **find(const kv_key *key)
{
    struct entry **link = &entries;

    while (*link != NULL && compare(&(*link)->pair.key, key) < 0)
        link = &(*link)->next;
    return link;
}

static bool is_at(struct entry *const *link, const kv_key *key)
{
    return *link != NULL && compare(&(*link)->pair.key, key) == 0;
}

static bool holds(const kv_condition *condition, kv_revision mod_revision)
{
    return condition->when == KV_ALWAYS || condition->kv_condition_u.mod_revision == mod_revision;
}

static struct entry *insert(struct entry **link, const kv_key *key)
{
    struct entry *entry = calloc(1, sizeof *entry);

    if (entry == NULL) {
        perror("kv-server");
        exit(EXIT_FAILURE);
    }
    entry->pair.key = (kv_key){ key->kv_key_len, copy(key->kv_key_val, key->kv_key_len) };
    entry->pair.create_revision = store_revision + 1;
    entry->next = *link;
    return *link = entry;
}

/*
 * The results below are static, and what they point to belongs to the list or is constant: a reply is sent before
 * the next call is looked at, and rpcgen's dispatch function frees only the arguments.
 */

void *kv_null_1_svc(void *unused, struct svc_req *request)
{
    static char nothing;

    (void)unused;
    (void)request;
    return &nothing;
}

kv_put_res *kv_put_1_svc(kv_put_args *args, struct svc_req *request)
{
    static kv_put_res res;
    struct entry **link = find(&args->key);
    kv_revision prev_revision = is_at(link, &args->key) ? (*link)->pair.mod_revision : 0;

    (void)request;
    if (args->key.kv_key_len == 0) {
        res.result.status = KV_INVALID;
        res.result.kv_put_result_u.message = (char *)"a key must not be empty";
    } else if (!holds(&args->condition, prev_revision)) {
        res.result.status = KV_CONFLICT;
        res.result.kv_put_result_u.mod_revision = prev_revision;
    } else {
        kv_pair *pair = prev_revision != 0 ? &(*link)->pair : &insert(link, &args->key)->pair;

        free(pair->value.kv_value_val);
        pair->value = (kv_value){ args->value.kv_value_len, copy(args->value.kv_value_val, args->value.kv_value_len) };
        pair->mod_revision = ++store_revision;
        pair->key_version++;
        res.result.status = KV_OK;
        res.result.kv_put_result_u.ok = (kv_put_ok){ store_revision, prev_revision, pair->key_version };
    }
    res.header = header();
    return &res;
}

kv_get_res *kv_get_1_svc(kv_get_args *args, struct svc_req *request)
{
    static kv_get_res res;
    struct entry **link = find(&args->key);

    (void)request;
    res.header = header();
    if (is_at(link, &args->key)) {
        res.result.status = KV_OK;
        res.result.kv_get_result_u.pair = (*link)->pair;
    } else {
        res.result.status = KV_NOT_FOUND;
        res.result.kv_get_result_u.message = (char *)"no such key";
    }
    return &res;
}

kv_delete_res *kv_delete_1_svc(kv_delete_args *args, struct svc_req *request)
{
    static kv_delete_res res;
    struct entry **link = find(&args->key);
    kv_revision prev_revision = is_at(link, &args->key) ? (*link)->pair.mod_revision : 0;

    (void)request;
    if (!holds(&args->condition, prev_revision)) {
        res.result.status = KV_CONFLICT;
        res.result.kv_delete_result_u.mod_revision = prev_revision;
    } else if (prev_revision == 0) {
        res.result.status = KV_NOT_FOUND;
        res.result.kv_delete_result_u.message = (char *)"no such key";
    } else {
        struct entry *gone = *link;

        *link = gone->next;
        free(gone->pair.key.kv_key_val);
        free(gone->pair.value.kv_value_val);
        free(gone);
        res.result.status = KV_OK;
        res.result.kv_delete_result_u.ok = (kv_delete_ok){ ++store_revision, prev_revision };
    }
    res.header = header();
    return &res;
}

kv_range_res *kv_range_1_svc(kv_range_args *args, struct svc_req *request)
{
    static kv_range_res res;
    static kv_pair pairs[KV_RANGE_MAX];
    kv_range_ok *ok = &res.result.kv_range_result_u.ok;
    u_int limit = args->limit == 0 || args->limit > KV_RANGE_MAX ? KV_RANGE_MAX : args->limit;

    (void)request;
    res.header = header();
    res.result.status = KV_OK;
    *ok = (kv_range_ok){ .pairs.pairs_val = pairs, .revision = store_revision };
    for (struct entry *entry = *find(&args->start); entry != NULL; entry = entry->next) {
        if (args->end.kv_key_len > 0 && compare(&entry->pair.key, &args->end) >= 0)
            break;
        if (ok->pairs.pairs_len == limit) {
            ok->more = TRUE;
            break;
        }
        pairs[ok->pairs.pairs_len++] = entry->pair;
    }
    return &res;
}

static bool is_asked_for(const kv_key *key, const kv_list_args *args)
{
    const kv_key *end = &args->span.end, *from = &args->from;

    if (compare(key, &args->span.start) < 0 || (end->kv_key_len > 0 && compare(key, end) >= 0))
        return false;
    return from->kv_key_len == 0 || (args->backwards ? compare(key, from) <= 0 : compare(key, from) >= 0);
}

/* The key, or the level that it is in. */
static kv_key name_of(const kv_key *key, const kv_list_args *args)
{
    const kv_key *start = &args->span.start;
    u_int at = 0;

    if (args->what != KV_LIST_LEVELS)
        return *key;
    while (at < key->kv_key_len && at < start->kv_key_len && key->kv_key_val[at] == start->kv_key_val[at])
        at++;
    while (at < key->kv_key_len && (unsigned char)key->kv_key_val[at] != args->separator)
        at++;
    return (kv_key){ at < key->kv_key_len ? at + 1 : at, key->kv_key_val };
}

kv_list_res *kv_list_1_svc(kv_list_args *args, struct svc_req *request)
{
    static kv_list_res res;
    static kv_pair pairs[KV_RANGE_MAX];
    static kv_key keys[KV_RANGE_MAX];
    kv_list_ok *ok = &res.result.kv_list_result_u.ok;
    u_int most = args->what == KV_LIST_COUNT ? UINT_MAX : KV_RANGE_MAX;
    u_int limit = args->limit == 0 || args->limit > most ? most : args->limit;
    u_int asked = 0;
    struct entry **entries_asked;
    kv_key last = { 0, NULL };

    (void)request;
    res.header = header();
    res.result.status = KV_OK;
    *ok = (kv_list_ok){ .pairs.pairs_val = pairs, .keys.keys_val = keys, .revision = store_revision };
    for (struct entry *entry = entries; entry != NULL; entry = entry->next)
        asked += is_asked_for(&entry->pair.key, args);
    entries_asked = calloc(asked + 1, sizeof *entries_asked);
    if (entries_asked == NULL) {
        perror("kv-server");
        exit(EXIT_FAILURE);
    }
    for (struct entry *entry = entries, **next = args->backwards ? entries_asked + asked : entries_asked; entry != NULL;
         entry = entry->next)
        if (is_asked_for(&entry->pair.key, args))
            *(args->backwards ? --next : next++) = entry;
    for (u_int at = 0; at < asked; at++) {
        const kv_pair *pair = &entries_asked[at]->pair;
        kv_key name = name_of(&pair->key, args);

        if (at > 0 && compare(&name, &last) == 0)
            continue;
        if (ok->count == limit) {
            ok->next = pair->key;
            break;
        }
        if (args->what == KV_LIST_PAIRS)
            pairs[ok->pairs.pairs_len++] = *pair;
        else if (args->what != KV_LIST_COUNT)
            keys[ok->keys.keys_len++] = name;
        ok->count++;
        last = name;
    }
    free(entries_asked);
    return &res;
}

kv_status_res *kv_status_1_svc(void *unused, struct svc_req *request)
{
    static kv_status_res res;
    static kv_member self = { .server = SERVER, .address = (char *)"localhost", .reachable = TRUE };

    (void)unused;
    (void)request;
    res.header = header();
    res.status = (kv_server_status){
        .software = (char *)"kv-server of test/system/interop/c", .role = KV_LEADER, .leader = SERVER,
        .members = { .members_len = 1, .members_val = &self }
    };
    for (struct entry *entry = entries; entry != NULL; entry = entry->next)
        res.status.keys++;
    return &res;
}

kv_replicas_res *kv_replicas_1_svc(kv_replicas_args *args, struct svc_req *request)
{
    static kv_replicas_res res;

    (void)request;
    res.header = header();
    if (args->revision <= store_revision) {
        res.result.status = KV_OK;
        res.result.kv_replicas_result_u.ok = (kv_replicas_ok){ .replicas = 1, .members = 1 };
    } else {
        res.result.status = KV_FUTURE_REVISION;
        res.result.kv_replicas_result_u.message = (char *)"there is no such revision yet";
    }
    return &res;
}

static int listen_on_loopback(void)
{
    struct sockaddr_in address = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    socklen_t length = sizeof address;
    int fd = socket(AF_INET, SOCK_STREAM, 0);

    if (fd < 0 || bind(fd, (struct sockaddr *)&address, length) < 0 || listen(fd, SOMAXCONN) < 0
        || getsockname(fd, (struct sockaddr *)&address, &length) < 0) {
        perror("kv-server");
        exit(EXIT_FAILURE);
    }
    printf("%d\n", ntohs(address.sin_port));
    fflush(stdout);
    return fd;
}

int main(void)
{
    SVCXPRT *transport = svc_vc_create(listen_on_loopback(), 0, 0);

    /* Without a netconfig, svc_reg tells only this process, not rpcbind. */
    if (transport == NULL || !svc_reg(transport, KV_PROGRAM, KV_V1, kv_program_1, NULL)) {
        fprintf(stderr, "kv-server: cannot serve\n");
        return EXIT_FAILURE;
    }
    svc_run();
    return EXIT_FAILURE;
}

/* It is a cluster of its own, and stays one. */
kv_members_res *kv_members_1_svc(kv_members_args *args, struct svc_req *request)
{
    static kv_members_res res;
    static kv_seat self = { .server = SERVER, .address = (char *)"localhost", .standing = KV_VOTER, .reachable = TRUE };

    (void)args;
    (void)request;
    res.header = header();
    res.result.status = KV_OK;
    res.result.kv_members_result_u.ok =
        (kv_members_ok){ .leader = SERVER, .members = { .members_len = 1, .members_val = &self } };
    return &res;
}

kv_change_members_res *kv_change_members_1_svc(kv_change_members_args *args, struct svc_req *request)
{
    static kv_change_members_res res;

    (void)args;
    (void)request;
    res.header = header();
    res.result.status = KV_INVALID;
    res.result.kv_change_members_result_u.message = (char *)"this server is alone";
    return &res;
}

kv_change_members_res *kv_change_members_since_1_svc(kv_change_members_since_args *args, struct svc_req *request)
{
    kv_change_members_args plain = { .change = args->change };

    return kv_change_members_1_svc(&plain, request);
}

kv_move_leader_res *kv_move_leader_1_svc(kv_move_leader_args *args, struct svc_req *request)
{
    static kv_move_leader_res res;

    (void)args;
    (void)request;
    res.header = header();
    res.result.status = KV_OK;
    res.result.kv_move_leader_result_u.leader = SERVER;
    return &res;
}

/* It never keeps any history. */
kv_compact_res *kv_compact_1_svc(kv_compact_args *args, struct svc_req *request)
{
    static kv_compact_res res;

    (void)request;
    res.header = header();
    res.result.status = KV_OK;
    res.result.kv_compact_result_u.ok.oldest = args->revision;
    return &res;
}

/* It has the one setting that it was told last. */
static kv_setting setting;

kv_settings_res *kv_settings_1_svc(kv_settings_args *args, struct svc_req *request)
{
    static kv_settings_res res;
    static kv_setting_in_use in_use;

    (void)args;
    (void)request;
    in_use.setting = setting;
    in_use.is_default = setting.name == 0;
    in_use.used = 1;
    res.header = header();
    res.result.status = KV_OK;
    res.result.kv_settings_result_u.ok.settings.settings_len = 1;
    res.result.kv_settings_result_u.ok.settings.settings_val = &in_use;
    return &res;
}

kv_change_settings_res *kv_change_settings_1_svc(kv_change_settings_args *args, struct svc_req *request)
{
    static kv_change_settings_res res;

    (void)request;
    if (args->changes.changes_len > 0) setting = args->changes.changes_val[args->changes.changes_len - 1];
    res.header = header();
    res.result.status = KV_OK;
    return &res;
}

kv_snapshot_history_res *kv_snapshot_history_1_svc(kv_snapshot_history_args *args, struct svc_req *request)
{
    static kv_snapshot_history_res res;

    (void)args;
    (void)request;
    res.header = header();
    res.result.status = KV_NOT_FOUND;
    res.result.kv_snapshot_history_result_u.message = (char *)"no such snapshot is open";
    return &res;
}

/* It keeps no history, and cannot wait: all that it tells is where the present is. */
kv_watch_res *kv_watch_1_svc(kv_watch_args *args, struct svc_req *request)
{
    static kv_watch_res res;

    (void)request;
    res.header = header();
    if (args->from != 0 && args->from <= store_revision) {
        res.result.status = KV_COMPACTED;
        res.result.kv_watch_result_u.message = (char *)"this server keeps no history";
    } else {
        res.result.status = KV_OK;
        res.result.kv_watch_result_u.ok = (kv_watch_ok){ .next = args->from > 0 ? args->from : store_revision + 1 };
    }
    return &res;
}

static bool check_holds(const kv_check *check)
{
    struct entry **link = find(&check->key);
    const kv_pair *pair = is_at(link, &check->key) ? &(*link)->pair : NULL;
    bool is_equal;

    if (check->field == KV_VALUE)
        is_equal = pair != NULL && pair->value.kv_value_len == check->value.kv_value_len &&
            memcmp(pair->value.kv_value_val, check->value.kv_value_val, pair->value.kv_value_len) == 0;
    else
        is_equal = (pair == NULL ? 0 : pair->mod_revision) == (kv_revision)check->number;
    return is_equal == (check->relation == KV_EQUAL);
}

/* What was got in the last transaction. A later operation may have changed the list, so it has bytes of its own. */
static kv_pair got[KV_OPS_MAX];

static kv_op_result carry_out(const kv_op *op, kv_pair *own, struct svc_req *request)
{
    struct entry **link = find(&op->key);

    if (op->kind == KV_OP_PUT) {
        kv_put_args put = { .key = op->key, .value = op->value };

        kv_put_1_svc(&put, request);
    } else if (op->kind == KV_OP_DELETE) {
        kv_delete_args delete = { .key = op->key };

        return (kv_op_result){ .number = kv_delete_1_svc(&delete, request)->result.status == KV_OK };
    } else if (is_at(link, &op->key)) {
        *own = (*link)->pair;
        own->key.kv_key_val = copy(own->key.kv_key_val, own->key.kv_key_len);
        own->value.kv_value_val = copy(own->value.kv_value_val, own->value.kv_value_len);
        return (kv_op_result){ .pairs = { 1, own } };
    }
    return (kv_op_result){ .number = 0 };
}

/* It knows puts, gets and deletes, and checks whether a revision or a value is equal to another one. */
kv_txn_res *kv_txn_1_svc(kv_txn_args *args, struct svc_req *request)
{
    static kv_txn_res res;
    static kv_op_result results[KV_OPS_MAX];
    static u_int failed[KV_BRANCHES_MAX];
    kv_revision before = store_revision;

    for (u_int i = 0; i < KV_OPS_MAX; i++) {
        free(got[i].key.kv_key_val);
        free(got[i].value.kv_value_val);
        got[i] = (kv_pair){ .key_version = 0 };
    }
    res.result.status = KV_CONFLICT;
    res.result.kv_txn_result_u.failed.failed_len = args->branches.branches_len;
    res.result.kv_txn_result_u.failed.failed_val = failed;
    for (u_int at = 0; at < args->branches.branches_len; at++) {
        const kv_branch *branch = &args->branches.branches_val[at];

        for (failed[at] = 0; failed[at] < branch->checks.checks_len; failed[at]++)
            if (!check_holds(&branch->checks.checks_val[failed[at]]))
                break;
        if (failed[at] < branch->checks.checks_len)
            continue;
        for (u_int i = 0; i < branch->ops.ops_len; i++)
            results[i] = carry_out(&branch->ops.ops_val[i], &got[i], request);
        /* All changes have one revision: the last. */
        for (struct entry *entry = entries; entry != NULL; entry = entry->next) {
            if (entry->pair.mod_revision > before)
                entry->pair.mod_revision = store_revision;
            if (entry->pair.create_revision > before)
                entry->pair.create_revision = store_revision;
        }
        res.result.status = KV_OK;
        res.result.kv_txn_result_u.ok = (kv_txn_ok){ at, store_revision, { branch->ops.ops_len, results } };
        break;
    }
    res.header = header();
    return &res;
}

/* It keeps no history that a snapshot could be made of. */
kv_snapshot_open_res *kv_snapshot_open_1_svc(kv_snapshot_open_args *args, struct svc_req *request)
{
    static kv_snapshot_open_res res;

    (void)args;
    (void)request;
    res.header = header();
    res.result.status = KV_UNAVAILABLE;
    res.result.kv_snapshot_open_result_u.message = (char *)"this server gives no snapshots";
    return &res;
}

kv_snapshot_read_res *kv_snapshot_read_1_svc(kv_snapshot_read_args *args, struct svc_req *request)
{
    static kv_snapshot_read_res res;

    (void)args;
    (void)request;
    res.header = header();
    res.result.status = KV_NOT_FOUND;
    res.result.kv_snapshot_read_result_u.message = (char *)"no such snapshot is open";
    return &res;
}

/* Nothing ends by itself here, and nobody waits. */
#define WITHOUT_LEASES(name)                                                                  \
    kv_##name##_res *kv_##name##_1_svc(kv_##name##_args *args, struct svc_req *request)      \
    {                                                                                         \
        static kv_##name##_res res;                                                           \
                                                                                              \
        (void)args;                                                                           \
        (void)request;                                                                        \
        res.header = header();                                                                \
        res.result.status = KV_UNAVAILABLE;                                                   \
        res.result.kv_##name##_result_u.message = (char *)"this server knows no leases";      \
        return &res;                                                                          \
    }

WITHOUT_LEASES(lease_grant)
WITHOUT_LEASES(lease_renew)
WITHOUT_LEASES(lease_revoke)
WITHOUT_LEASES(leases)
WITHOUT_LEASES(lease_keys)
WITHOUT_LEASES(lock)
WITHOUT_LEASES(lock_holders)
WITHOUT_LEASES(entries)
WITHOUT_LEASES(history)

typedef kv_access_args kv_whoami_args;
WITHOUT_LEASES(whoami)

typedef kv_access_args kv_identity_args;
WITHOUT_LEASES(identity)

kv_put_res *kv_put_series_1_svc(kv_put_series_args *args, struct svc_req *request)
{
    (void)args;
    svcerr_noproc(request->rq_xprt);
    return NULL;
}

kv_lock_res *kv_lock_with_limit_1_svc(kv_lock_with_limit_args *args, struct svc_req *request)
{
    (void)args;
    return kv_lock_1_svc(NULL, request);
}

kv_lock_res *kv_lock_wait_1_svc(kv_lock_wait_args *args, struct svc_req *request)
{
    (void)args;
    return kv_lock_1_svc(NULL, request);
}

/* It counts nothing, and remembers nothing. */
kv_metrics_res *kv_metrics_1_svc(void *args, struct svc_req *request)
{
    static kv_metrics_res res;

    (void)args;
    (void)request;
    res.header = header();
    return &res;
}

kv_storage_res *kv_storage_1_svc(void *args, struct svc_req *request)
{
    static kv_storage_res res;

    (void)args;
    (void)request;
    res.header = header();
    res.storage.obstacle = "";
    return &res;
}

/* This server has no locks, so every key is data. */
kv_list_res *kv_list_data_1_svc(kv_list_args *args, struct svc_req *request)
{
    return kv_list_1_svc(args, request);
}

/* This server records no times or authors, so every stamp is unknown. */
kv_stamps_res *kv_stamps_1_svc(kv_stamps_args *args, struct svc_req *request)
{
    static kv_stamps_res res;
    static kv_stamp unknown[KV_STAMPS_MAX];

    (void)request;
    res.header = header();
    res.result.status = KV_OK;
    res.result.kv_stamps_result_u.stamps.stamps_len = args->keys.keys_len;
    res.result.kv_stamps_result_u.stamps.stamps_val = unknown;
    return &res;
}

kv_revision_at_res *kv_revision_at_1_svc(kv_revision_at_args *args, struct svc_req *request)
{
    static kv_revision_at_res res;

    (void)args;
    (void)request;
    res.header = header();
    res.result.status = KV_NO_STAMPS;
    res.result.kv_revision_at_result_u.message = "this server records no times";
    return &res;
}

/* This server keeps no history, so its log is empty and cut off. */
kv_log_res *kv_log_1_svc(kv_log_args *args, struct svc_req *request)
{
    static kv_log_res res;

    (void)args;
    (void)request;
    res.header = header();
    res.result.status = KV_OK;
    res.result.kv_log_result_u.ok.cut_off = TRUE;
    return &res;
}

/* Only the members of a cluster call this procedure. */
kv_create_secret_res *kv_create_secret_1_svc(kv_create_secret_args *args, struct svc_req *request)
{
    (void)args;
    svcerr_noproc(request->rq_xprt);
    return NULL;
}

kv_round_trips_res *kv_round_trips_1_svc(void *args, struct svc_req *request)
{
    static kv_round_trips_res res;

    (void)args;
    (void)request;
    res.header = header();
    return &res;
}

kv_resources_res *kv_resources_1_svc(kv_resources_args *args, struct svc_req *request)
{
    static kv_resources_res res;

    (void)args;
    (void)request;
    res.header = header();
    return &res;
}

kv_clients_res *kv_clients_1_svc(void *args, struct svc_req *request)
{
    static kv_clients_res res;

    (void)args;
    (void)request;
    res.header = header();
    res.result.status = KV_INVALID;
    res.result.kv_clients_result_u.message = (char *)"this server does not list its clients";
    return &res;
}

kv_journal_res *kv_journal_1_svc(void *args, struct svc_req *request)
{
    static kv_journal_res res;

    (void)args;
    (void)request;
    res.header = header();
    return &res;
}

/* Anybody may do anything here. */
kv_access_res *kv_access_1_svc(kv_access_args *args, struct svc_req *request)
{
    static kv_access_res res;

    (void)args;
    (void)request;
    res.header = header();
    res.result.status = KV_OK;
    return &res;
}

kv_change_access_res *kv_change_access_1_svc(kv_change_access_args *args, struct svc_req *request)
{
    static kv_change_access_res res;

    (void)args;
    (void)request;
    res.header = header();
    res.result.status = KV_INVALID;
    res.result.kv_change_access_result_u.message = (char *)"this server has no rights";
    return &res;
}

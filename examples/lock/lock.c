/*
 * lock: takes a lock, writes while it has it, and gives it back, with nothing but idl/kv.x and libtirpc.
 *
 *     rpcgen -C kv.x
 *     cc $(pkg-config --cflags libtirpc) lock.c kv_clnt.c kv_xdr.c $(pkg-config --libs libtirpc) -o lock
 *     ./lock localhost 9001 locks/jobs report "written by one at a time"
 *
 * The write says which place it counts on. Had this program stood still, and another one got the lock meanwhile, the place would
 * be gone, and the servers would refuse the write.
 */
#include <netdb.h>
#include <rpc/rpc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "kv.h"

enum { TTL_MS = 10000, WAIT_MS = 20000 };

static CLIENT *connect_to(const char *host, const char *port)
{
    struct addrinfo hints = { .ai_family = AF_INET, .ai_socktype = SOCK_STREAM };
    struct addrinfo *found;
    int error = getaddrinfo(host, port, &hints, &found);
    int socket = RPC_ANYSOCK;

    if (error != 0) {
        fprintf(stderr, "lock: %s: %s\n", host, gai_strerror(error));
        return NULL;
    }
    CLIENT *client = clnttcp_create((struct sockaddr_in *)found->ai_addr, KV_PROGRAM, KV_V1, &socket, 0, 0);

    freeaddrinfo(found);
    if (client == NULL)
        clnt_pcreateerror("lock");
    return client;
}

/* The lock's answer, or NULL with a word to the user. */
static kv_lock_ok *held(CLIENT *client, kv_lock_res *res)
{
    if (res != NULL && res->result.status == KV_OK)
        return &res->result.kv_lock_result_u.ok;
    if (res == NULL)
        clnt_perror(client, "lock");
    else
        fprintf(stderr, "lock: %s\n", res->result.kv_lock_result_u.message);
    return NULL;
}

int main(int argc, char **argv)
{
    if (argc != 6) {
        fprintf(stderr, "usage: lock host port name key value\n");
        return EXIT_FAILURE;
    }
    CLIENT *client = connect_to(argv[1], argv[2]);
    kv_lock_args args = { .sequence = 1, .name = { strlen(argv[3]), argv[3] }, .ttl_ms = TTL_MS };
    kv_lock_ok *ok;

    if (client == NULL || getrandom(args.session, sizeof args.session, 0) != sizeof args.session)
        return EXIT_FAILURE;

    /* First, a place in the queue. */
    if ((ok = held(client, kv_lock_1(&args, client))) == NULL)
        return EXIT_FAILURE;
    char key[KV_KEY_MAX];
    kv_key place = { .kv_key_len = ok->place.kv_key_len, .kv_key_val = key };
    kv_revision ticket = ok->ticket;

    memcpy(key, ok->place.kv_key_val, place.kv_key_len);

    /* Then one's turn. Whoever needs the lock for longer than TTL_MS goes on to ask, with wait_ms 0. */
    kv_lock_wait_args wait = { .place = place, .wait_ms = WAIT_MS };

    while (!ok->held)
        if ((ok = held(client, kv_lock_wait_1(&wait, client))) == NULL)
            return EXIT_FAILURE;
    printf("ticket %llu\n", (unsigned long long)ticket);

    /* A write that holds only as long as the lock does. */
    kv_check still_held = { .field = KV_CREATE_REVISION, .key = place, .number = (quad_t)ticket };
    kv_op put = { .kind = KV_OP_PUT, .key = { strlen(argv[4]), argv[4] }, .value = { strlen(argv[5]), argv[5] } };
    kv_branch branch = { .checks = { 1, &still_held }, .ops = { 1, &put } };
    kv_txn_args txn = { .sequence = 2, .branches = { 1, &branch } };

    memcpy(txn.session, args.session, sizeof txn.session);
    kv_txn_res *written = kv_txn_1(&txn, client);
    int status = EXIT_FAILURE;

    if (written == NULL)
        clnt_perror(client, "lock: whether it was written is not known");
    else if (written->result.status == KV_CONFLICT)
        fprintf(stderr, "lock: the lock was lost, and nothing was written\n");
    else if (written->result.status != KV_OK)
        fprintf(stderr, "lock: %s\n", written->result.kv_txn_result_u.message);
    else
        status = EXIT_SUCCESS;
    if (status == EXIT_SUCCESS)
        printf("written at revision %llu\n", (unsigned long long)written->result.kv_txn_result_u.ok.revision);

    /* The lock goes to the next one with the key of the place. */
    kv_delete_args leave = { .sequence = 3, .key = place };

    memcpy(leave.session, args.session, sizeof leave.session);
    kv_delete_1(&leave, client);
    clnt_destroy(client);
    return status;
}

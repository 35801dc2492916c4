/*
 * A client of spec.x on stock rpcgen and libtirpc, with their timeout of 25 s.
 *
 *     client PORT put BYTES    uploads so many bytes, and prints by how much the counter rose meanwhile
 *     client PORT get BYTES    downloads so many bytes
 *     client PORT nap MS       keeps the server busy with calls of that duration, until it is killed
 *
 *     client PORT put|get|sleep|relay|meet BYTES CALLS PARTIES    makes so many calls, and prints nothing
 */
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "spec.h"

static CLIENT *client;

static void *checked(void *result)
{
    if (result == NULL) {
        clnt_perror(client, "the call failed");
        exit(1);
    }
    return result;
}

static unsigned counter(void)
{
    unsigned nothing = 0;
    return *(unsigned *)checked(spec_add_1(&nothing, client));
}

/* Makes one call, and exits if its result is wrong. */
static void transfer(const char *operation, blob data, unsigned parties)
{
    unsigned size;
    if (strcmp(operation, "get") == 0) {
        blob *result = checked(spec_zeros_1(&data.blob_len, client));
        size = result->blob_len;
        free(result->blob_val);
    } else if (strcmp(operation, "put") == 0) {
        size = *(unsigned *)checked(spec_size_1(&data, client));
    } else {
        way how = strcmp(operation, "meet") == 0 ? MEET : strcmp(operation, "relay") == 0 ? RELAY : SLEEP;
        size = *(unsigned *)checked(spec_work_1(&(job){how, parties, data}, client));
    }
    if (size != data.blob_len) {
        fprintf(stderr, "the size is %u instead of %u\n", size, data.blob_len);
        exit(1);
    }
}

int main(int argc, char **argv)
{
    if (argc != 4 && argc != 6)
        return 2;
    struct sockaddr_in address = {AF_INET, htons(atoi(argv[1])), {htonl(INADDR_LOOPBACK)}, {0}};
    int socket = RPC_ANYSOCK;
    unsigned amount = atoi(argv[3]);
    client = clnttcp_create(&address, SPEC, SPEC_V1, &socket, 0, 0);
    if (client == NULL) {
        clnt_pcreateerror("cannot connect");
        return 1;
    }
    while (strcmp(argv[2], "nap") == 0)
        checked(spec_nap_1(&amount, client));
    blob data = {amount, calloc(amount, 1)};
    if (argc == 6) {
        for (int calls = atoi(argv[4]); calls > 0; calls--)
            transfer(argv[2], data, atoi(argv[5]));
    } else if (strcmp(argv[2], "put") == 0) {
        unsigned before = counter();
        transfer(argv[2], data, 0);
        printf("%u\n", counter() - before);
    } else {
        transfer(argv[2], data, 0);
    }
    return 0;
}

/*
 * A client of spec.x on stock rpcgen and libtirpc, with their timeout of 25 s.
 *
 *     client PORT put BYTES    uploads so many bytes, and prints by how much the counter rose meanwhile
 *     client PORT get BYTES    downloads so many bytes
 *     client PORT nap MS       keeps the server busy with calls of that duration, until it is killed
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

int main(int argc, char **argv)
{
    if (argc != 4)
        return 2;
    struct sockaddr_in address = {AF_INET, htons(atoi(argv[1])), {htonl(INADDR_LOOPBACK)}, {0}};
    int socket = RPC_ANYSOCK;
    unsigned amount = atoi(argv[3]);
    client = clnttcp_create(&address, SPEC, SPEC_V1, &socket, 0, 0);
    if (client == NULL) {
        clnt_pcreateerror("cannot connect");
        return 1;
    }
    if (strcmp(argv[2], "get") == 0)
        return ((blob *)checked(spec_zeros_1(&amount, client)))->blob_len != amount;
    if (strcmp(argv[2], "put") == 0) {
        blob data = {amount, calloc(amount, 1)};
        unsigned before = counter();
        unsigned size = *(unsigned *)checked(spec_size_1(&data, client));
        printf("%u\n", counter() - before);
        return size != amount;
    }
    for (;;)
        checked(spec_nap_1(&amount, client));
}

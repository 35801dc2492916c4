/*
 * pointer: the program of pointer.x on stock rpcgen and libtirpc, over a Unix-domain socket.
 *
 *     pointer server path                  prints "ready" when it listens
 *     pointer client path first second     prints the difference of the two, and then both in the other order
 */
#include <rpc/rpc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "pointer.h"

/* In the output of rpcgen -m. */
void pointer_program_1(struct svc_req *request, SVCXPRT *transport);

int *pointer_difference_1_svc(pair *argument, struct svc_req *request)
{
    static int result;

    (void)request;
    result = argument->first - argument->second;
    return &result;
}

pair *pointer_swap_1_svc(struct pair *argument, struct svc_req *request)
{
    static pair result;

    (void)request;
    result = (pair){ argument->second, argument->first };
    return &result;
}

static int serve(struct sockaddr_un *address)
{
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);

    if (fd < 0 || bind(fd, (struct sockaddr *)address, sizeof *address) < 0 || listen(fd, 8) < 0) {
        perror("pointer");
        return EXIT_FAILURE;
    }
    SVCXPRT *transport = svc_vc_create(fd, 0, 0);

    if (transport == NULL || !svc_reg(transport, POINTER_PROGRAM, POINTER_V1, pointer_program_1, NULL)) {
        fprintf(stderr, "pointer: cannot serve\n");
        return EXIT_FAILURE;
    }
    puts("ready");
    fflush(stdout);
    svc_run();
    return EXIT_FAILURE;
}

static int call(struct sockaddr_un *address, pair argument)
{
    int fd = RPC_ANYSOCK;
    CLIENT *client = clntunix_create(address, POINTER_PROGRAM, POINTER_V1, &fd, 0, 0);

    if (client == NULL) {
        clnt_pcreateerror("pointer");
        return EXIT_FAILURE;
    }
    int *difference = pointer_difference_1(&argument, client);
    pair *swapped = pointer_swap_1(&argument, client);

    if (difference == NULL || swapped == NULL) {
        clnt_perror(client, "pointer");
        return EXIT_FAILURE;
    }
    printf("%d %d %d\n", *difference, swapped->first, swapped->second);
    clnt_destroy(client);
    return EXIT_SUCCESS;
}

int main(int argc, char **argv)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX };

    if (argc > 2)
        strncpy(address.sun_path, argv[2], sizeof address.sun_path - 1);
    if (argc == 3 && strcmp(argv[1], "server") == 0)
        return serve(&address);
    if (argc == 5 && strcmp(argv[1], "client") == 0)
        return call(&address, (pair){ atoi(argv[3]), atoi(argv[4]) });
    fprintf(stderr, "usage: pointer server path, pointer client path first second\n");
    return 2;
}

/*
 * Sends a seeded sequence of calls to a server of twin.x, and prints every outcome.
 *
 *     twin-client HOST SEED DIRECTORY
 *
 * Run it as root, with a new DIRECTORY.
 */
#include "twin.h"

#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#define XDR_OF(routine) ((xdrproc_t)(void (*)(void))(routine))

enum { RANDOM_STEPS = 400, CONCURRENT_CLIENTS = 8, SHORT_LIVED_CLIENTS = 100, LARGE_BYTES = 5 << 20 };

static struct timeval patient = { 60, 0 };
static const char *host, *directory, *protocol;
static CLIENT *client;

static CLIENT *connect_to_server(void)
{
    CLIENT *made = clnt_create(host, TWIN, TWIN_V1, protocol);
    if (made == NULL) {
        clnt_pcreateerror(host);
        exit(1);
    }
    return made;
}

static int is_tcp(void)
{
    return protocol[0] == 't';
}

static int between(int low, int high)
{
    return low + random() % (high - low + 1);
}

/* Begins a line. Returns true if the call has a result, and otherwise ends the line with the error. */
static int succeeded(const char *what, const void *result)
{
    printf("%s %s", protocol, result == NULL ? clnt_sperror(client, what) : what);
    printf(result == NULL ? "\n" : ": ");
    return result != NULL;
}

static void print_number(const char *what, const unsigned *result)
{
    if (succeeded(what, result))
        printf("%u\n", *result);
}

static void put(unsigned id, int state)
{
    job given = { id, state };
    if (succeeded("put", twin_put_1(&given, client)))
        puts("done");
}

static void get(unsigned id)
{
    job_res *result = twin_get_1(&id, client);
    if (succeeded("get", result))
        printf("status %d, state %d\n", result->status, result->job_res_u.found.state);
}

static void convert(int left, int right)
{
    operands given = { left, right };
    converted *result = twin_convert_1(&given, client);
    if (!succeeded("convert", result))
        return;
    printf("%u %llu %d %d %d %u %d %u %u\n", result->difference, (unsigned long long)result->wide_difference,
           result->product, result->quotient, result->short_sum, result->byte_sum, result->common_bits,
           result->negated.negated_val[0], result->negated.negated_val[1]);
}

static void hash(unsigned bytes)
{
    static char data[LARGE_BYTES];
    for (unsigned i = 0; i < bytes; i++)
        data[i] = random();
    blob given = { bytes, data };
    print_number(bytes == LARGE_BYTES ? "large hash" : "hash", twin_hash_1(&given, client));
}

/* Calls a procedure that returns a number with two ints, or with no arguments, whatever it expects. */
static void call_with(const char *what, unsigned procedure, operands *given)
{
    unsigned result = 0;
    xdrproc_t encode = given == NULL ? XDR_OF(xdr_void) : XDR_OF(xdr_operands);
    enum clnt_stat status = clnt_call(client, procedure, encode, given, XDR_OF(xdr_u_int), &result, patient);
    print_number(what, status == RPC_SUCCESS ? &result : NULL);
}

static void send_batch(void)
{
    struct timeval no_wait = { 0, 0 };
    for (int left = between(1, 20); left > 0; left--) {
        unsigned amount = between(1, 9);
        clnt_call(client, TWIN_POST, XDR_OF(xdr_u_int), &amount, NULL, NULL, no_wait);
    }
    print_number("after a batch", twin_next_1(NULL, client));
}

static void random_step(void)
{
    int left = between(-1000000, 1000000);
    int right = between(1, 1000000);
    /* As an opaque, these words are one byte of data and padding that is not zero. */
    operands words = { 1, right };
    switch (between(0, 8)) {
    case 0: put(right, left % 5); break;
    case 1: get(right); break;
    case 2: convert(left, right); break;
    case 3: hash(between(0, is_tcp() ? 20000 : 8000)); break;
    case 4: call_with("extra bytes", TWIN_NEXT, &words); break;
    case 5: call_with("padding", TWIN_HASH, &words); break;
    case 6: call_with("unknown procedure", 99, NULL); break;
    case 7:
        /* Over UDP, a C server takes the missing bytes from whatever its buffer held before. */
        if (is_tcp())
            call_with("missing arguments", TWIN_HASH, NULL);
        break;
    default:
        if (is_tcp())
            send_batch();
    }
}

static void send_values_that_c_converts(void)
{
    get(7);
    put(7, 0);
    get(7);
    convert(1, 2);
    convert(100000, 100000);
    convert(7, 2);
    convert(20000, 20000);
    convert(296, 4);
    convert(4, 4);
}

static void run_concurrent_clients(void)
{
    print_number("before concurrent clients", twin_next_1(NULL, client));
    fflush(stdout);
    for (int i = 0; i < CONCURRENT_CLIENTS; i++) {
        unsigned delay_ms = 20;
        if (fork() == 0)
            _exit(twin_slow_next_1(&delay_ms, connect_to_server()) == NULL);
    }
    for (int status; wait(&status) > 0;)
        if (status != 0)
            exit(1);
    print_number("after concurrent clients", twin_next_1(NULL, client));
}

static void time_out(void)
{
    char path[4096], *name = path;
    struct timeval impatient = { 0, 50000 };
    snprintf(path, sizeof path, "%s/%s", directory, protocol);
    clnt_control(client, CLSET_TIMEOUT, &impatient);
    print_number("hold", twin_hold_1(&name, client));
    clnt_control(client, CLSET_TIMEOUT, &patient);
    /* Release the held call only after the next call is on its way, which could then overtake it. */
    fflush(stdout);
    if (fork() == 0) {
        usleep(100000);
        _exit(fopen(path, "w") == NULL);
    }
    for (int i = 0; i < 3; i++)
        print_number("after a timeout", twin_next_1(NULL, client));
    wait(NULL);
}

/* Each client gets the same privileged port. They also get the same xid, which otherwise happens by chance. */
static void run_short_lived_clients(void)
{
    for (int i = 0; i < SHORT_LIVED_CLIENTS; i++) {
        unsigned xid = 77777;
        struct sockaddr_in server = { 0 };
        int fd = RPC_ANYSOCK;
        clnt_control(client, CLGET_SERVER_ADDR, &server);
        CLIENT *brief = is_tcp() ? clnttcp_create(&server, TWIN, TWIN_V1, &fd, 0, 0)
                                 : clntudp_create(&server, TWIN, TWIN_V1, patient, &fd);
        if (brief == NULL)
            exit(1);
        clnt_control(brief, CLSET_XID, &xid);
        print_number("short-lived", twin_next_1(NULL, brief));
        clnt_destroy(brief);
    }
}

int main(int argc, char **argv)
{
    if (argc != 4)
        return 2;
    host = argv[1];
    srandom(strtoul(argv[2], NULL, 10));
    directory = argv[3];
    for (int i = 0; i < 2; i++) {
        protocol = i == 0 ? "tcp" : "udp";
        client = connect_to_server();
        send_values_that_c_converts();
        for (int step = 0; step < RANDOM_STEPS; step++)
            random_step();
        if (is_tcp())
            hash(LARGE_BYTES);
        run_concurrent_clients();
        run_short_lived_clients();
        time_out();
        clnt_destroy(client);
    }
    return 0;
}

/*
 * Random values of the types that XDR has by itself, edges of their ranges more often than others; and their text.
 */
#include <float.h>
#include <inttypes.h>
#include <limits.h>
#include <math.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "exchange.h"

/* Of one number in so many, an edge is taken. */
enum { EDGE_ODDS = 3, DEPTH_MAX = 8 };

/* Of one sequence of bytes without a bound in so many, one is long. */
enum { LONG_ODDS = 16, LONG = 1000 };

#define COUNT_OF(array) (u_int)(sizeof(array) / sizeof *(array))

static uint64_t state;
static int depth;
int next_excess = -1;

void seed_values(unsigned long long seed)
{
    state = seed;
}

/* splitmix64 */
static uint64_t bits(void)
{
    uint64_t mixed = state += 0x9e3779b97f4a7c15;

    mixed = (mixed ^ (mixed >> 30)) * 0xbf58476d1ce4e5b9;
    mixed = (mixed ^ (mixed >> 27)) * 0x94d049bb133111eb;
    return mixed ^ (mixed >> 31);
}

u_int below(u_int limit)
{
    return (u_int)(bits() % limit);
}

static int is_edge(void)
{
    return below(EDGE_ODDS) == 0;
}

bool_t make_bool(void)
{
    return below(2) == 1 ? TRUE : FALSE;
}

u_int make_uint(void)
{
    static const u_int edges[] = { 0, 1, INT_MAX, (u_int)INT_MAX + 1, UINT_MAX - 1, UINT_MAX };

    /* Of every size: most would never come up were all numbers as likely. */
    return is_edge() ? edges[below(COUNT_OF(edges))] : (u_int)(bits() >> (32 + below(32)));
}

int make_int(void)
{
    return (int)make_uint();
}

u_quad_t make_uhyper(void)
{
    static const u_quad_t edges[] = {
        0, 1, INT32_MAX, UINT32_MAX, UINT32_MAX + 1ULL, 1ULL << 53, INT64_MAX, INT64_MAX + 1ULL, UINT64_MAX,
    };

    return is_edge() ? edges[below(COUNT_OF(edges))] : bits() >> below(64);
}

quad_t make_hyper(void)
{
    return (quad_t)make_uhyper();
}

/* NAN has no sign and no payload: of those, no number of JavaScript keeps what it is not. */
static const double special[] = { 0.0, -0.0, 1.0, -1.0, INFINITY, -INFINITY, NAN };

float make_float(void)
{
    static const float edges[] = { FLT_TRUE_MIN, FLT_MIN - FLT_TRUE_MIN, FLT_MIN, FLT_MAX, -FLT_TRUE_MIN, -FLT_MAX };

    if (is_edge())
        return below(2) == 0 ? (float)special[below(COUNT_OF(special))] : edges[below(COUNT_OF(edges))];
    return (float)ldexp((double)(int64_t)bits(), (int)below(240) - 120 - 63);
}

double make_double(void)
{
    static const double edges[] = { DBL_TRUE_MIN, DBL_MIN - DBL_TRUE_MIN, DBL_MIN, DBL_MAX, -DBL_TRUE_MIN, -DBL_MAX };

    if (is_edge())
        return below(2) == 0 ? special[below(COUNT_OF(special))] : edges[below(COUNT_OF(edges))];
    return ldexp((double)(int64_t)bits(), (int)below(2000) - 1000 - 63);
}

void make_bytes(char *bytes, u_int length)
{
    for (u_int i = 0; i < length; i++)
        bytes[i] = (char)below(256);
}

/* UTF-8, every second time of ASCII alone. */
char *make_text(u_int bound)
{
    static const char *const pieces[] = { "a", "Z", "7", " ", "\"", "\n", "\x7f", "\xc2\x80", "é", "€", "𝄞" };
    enum { ASCII_PIECES = 7 };
    u_int length = make_length(bound, BYTES_MAX);
    u_int choices = below(2) == 0 ? COUNT_OF(pieces) : ASCII_PIECES;
    char *text = allocate(length + 1, 1);

    for (u_int at = 0; at < length;) {
        const char *piece = pieces[below(choices)];

        if (strlen(piece) > length - at)
            piece = pieces[below(ASCII_PIECES)];
        memcpy(text + at, piece, strlen(piece));
        at += (u_int)strlen(piece);
    }
    return text;
}

/* Empty and full ones as often as all others together. */
u_int make_length(u_int bound, u_int most)
{
    u_int full = bound < most ? bound : most;

    if (next_excess >= 0 && bound != UNBOUNDED) {
        full = bound + (u_int)next_excess;
        next_excess = -1;
        return full;
    }
    if (bound == UNBOUNDED && most == BYTES_MAX && depth == 0 && below(LONG_ODDS) == 0)
        return LONG;
    switch (below(4)) {
    case 0:
        return 0;
    case 1:
        return full;
    default:
        return below(full + 1);
    }
}

void *allocate(size_t count, size_t size)
{
    void *object = calloc(count == 0 ? 1 : count, size);

    if (object == NULL) {
        fprintf(stderr, "exchange: no memory\n");
        exit(EXIT_FAILURE);
    }
    return object;
}

bool_t enter(void)
{
    if (depth >= DEPTH_MAX || below(2) == 0)
        return FALSE;
    depth += 1;
    return TRUE;
}

void leave(void)
{
    depth -= 1;
}

void print_bool(bool_t value)
{
    printf("%d", value);
}

void print_int(int value)
{
    printf("%d", value);
}

void print_uint(u_int value)
{
    printf("%u", value);
}

void print_hyper(quad_t value)
{
    printf("%" PRId64, (int64_t)value);
}

void print_uhyper(u_quad_t value)
{
    printf("%" PRIu64, (uint64_t)value);
}

void print_float(float value)
{
    uint32_t pattern;

    memcpy(&pattern, &value, sizeof pattern);
    printf("f%08" PRIx32, pattern);
}

void print_double(double value)
{
    uint64_t pattern;

    memcpy(&pattern, &value, sizeof pattern);
    printf("d%016" PRIx64, pattern);
}

void print_bytes(const char *bytes, u_int length)
{
    putchar('x');
    for (u_int i = 0; i < length; i++)
        printf("%02x", (unsigned char)bytes[i]);
}

void print_text(const char *text)
{
    print_bytes(text, (u_int)strlen(text));
}

#ifndef EXCHANGE_H
#define EXCHANGE_H

#include <rpc/rpc.h>
#include <stddef.h>
#include <stdio.h>

/* A type of a .x file. */
struct exchanged_type {
    const char *name;
    xdrproc_t routine;
    size_t size;                 /* of an object of the type */
    void (*make)(void *object);  /* makes an object of zero bytes a random value, for xdr_free to free */
    void (*print)(void *object); /* prints a value on stdout, without a line break */
};

/* In the C that test/system/interop/c-source.ts writes. */
extern const struct exchanged_type exchanged_types[];
extern const size_t exchanged_types_count;

/* How long sequences are made, if their bounds allow that. */
enum { BYTES_MAX = 40, ELEMENTS_MAX = 5 };

#define UNBOUNDED 0xffffffffU

/* What that C is made of. */
u_int below(u_int limit);
bool_t make_bool(void);
int make_int(void);
u_int make_uint(void);
quad_t make_hyper(void);
u_quad_t make_uhyper(void);
float make_float(void);
double make_double(void);
void make_bytes(char *bytes, u_int length);
char *make_text(u_int bound);
u_int make_length(u_int bound, u_int most);
void *allocate(size_t count, size_t size);
bool_t enter(void); /* whether there may be a value one level deeper; leave() then follows */
void leave(void);

void print_bool(bool_t value);
void print_int(int value);
void print_uint(u_int value);
void print_hyper(quad_t value);
void print_uhyper(u_quad_t value);
void print_float(float value);
void print_double(double value);
void print_bytes(const char *bytes, u_int length);
void print_text(const char *text);

/* The next sequence with a bound is made as long as its bound and `excess` more; below 0: as may be. */
extern int next_excess;
void seed_values(unsigned long long seed);

#endif

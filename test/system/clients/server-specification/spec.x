/* The service that the scenarios of README.md call. */

typedef opaque blob<>;
typedef string file_name<>;
typedef opaque tiny<4>;
enum color { RED = 1 };
struct quota { unsigned char left; };
struct tree { tree *left; int value; tree *right; };

/* What a handler of SPEC_WORK does. RELAY and MEET need a server with concurrent handlers. */
enum way {
    /* Sleeps for 20 ms. */
    SLEEP = 0,
    /* Sends the data to SPEC_SIZE of its own server. */
    RELAY = 1,
    /* Waits until so many parties have arrived. */
    MEET = 2
};
struct job { way how; unsigned parties; blob data; };

program SPEC {
    version SPEC_V1 {
        unsigned SPEC_SIZE(blob) = 1;
        /* 0 refuses the call, 1 returns too many bytes, and 2 to 5 fail in the language's ways. 6 asks to exit. */
        tiny SPEC_FAIL(unsigned) = 2;
        blob SPEC_ZEROS(unsigned) = 3;
        /* Prints "holding", waits until the file exists, and returns the counter. */
        unsigned SPEC_HOLD(file_name) = 4;
        /* Adds to the counter, and returns it. */
        unsigned SPEC_ADD(unsigned) = 5;
        /* Adds to the counter, and sends no reply. */
        void SPEC_POST(unsigned) = 6;
        /* Has so many files open at once. */
        void SPEC_OPEN(unsigned) = 7;
        tree SPEC_TREE(tree) = 8;
        color SPEC_COLOR(color) = 9;
        /* Returns the negated argument, which does not fit the type. */
        quota SPEC_NEGATE(unsigned) = 10;
        /* Blocks the server for so many milliseconds, and adds 1 to the counter. */
        void SPEC_NAP(unsigned) = 11;
        /* Keeps the data until the job is done, and returns its size. */
        unsigned SPEC_WORK(job) = 12;
    } = 1;
} = 0x20000e60;

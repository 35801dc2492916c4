/* A running total. Adding is not idempotent, so the total reveals a call that ran twice. */

struct slow_add_args {
    int amount;
    unsigned int delay_ms;
};

struct identity {
    unsigned int uid;
    unsigned int gid;
};

program TALLY {
    version TALLY_V1 {
        /* Adds to the total and returns the new total. */
        int TALLY_ADD(int) = 1;
        /* Returns the total. */
        int TALLY_TOTAL(void) = 2;
        /* Returns the caller's user and group. Requires AUTH_SYS. */
        identity TALLY_WHOAMI(void) = 3;
        /* Waits, then works like TALLY_ADD. */
        int TALLY_SLOW_ADD(slow_add_args) = 4;
        /* Adds to the total without sending a reply, for use in a batch. */
        void TALLY_POST(int) = 5;
    } = 1;
} = 0x20000043;

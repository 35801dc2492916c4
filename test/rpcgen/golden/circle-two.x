%#include "circle-one.h"

/* In another enum a member may have the same name. */
enum light { RED = 7, OFF = 0 };
struct two { one *other; light lamp; };

union chosen switch (colour c) {
case RED: one first;
case BLUE: void;
};

program CIRCLE_TWO {
    version CIRCLE_TWO_V1 {
        one SWAP_BACK(two) = 1;
        chosen CHOOSE(colour) = 2;
    } = 1;
} = 0x20000102;

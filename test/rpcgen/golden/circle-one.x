/* Two files that use each other's names, with a program in each. */

enum colour { RED = 1, BLUE = 2 };
struct one { two *other; colour shade; };

program CIRCLE_ONE {
    version CIRCLE_ONE_V1 {
        two SWAP(one) = 1;
        short SHORTER(two) = 2;
    } = 1;
} = 0x20000101;

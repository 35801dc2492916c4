/* pointer.x: procedures whose only argument is a pointer, which stock rpcgen sends as what it points to. */
struct pair {
    int first;
    int second;
};

program POINTER_PROGRAM {
    version POINTER_V1 {
        int POINTER_DIFFERENCE(pair *) = 1;
        pair POINTER_SWAP(struct pair *) = 2;
    } = 1;
} = 0x20004355;

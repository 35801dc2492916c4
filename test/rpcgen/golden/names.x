/* names.x: names that mean something else in TypeScript, or in the code that is made from them. */

const class = 7;
const reader = 2;
const max = 3;
const Codec = 4;
const item = 5;
const undefined = 6;

enum enumeration { constructor = 1, __proto__ = 2, yield = 3 };

struct promise {
    int class;
    int reader<max>;
    int value<>;
    int max<2>;
    int __proto__;
    int proto<2>;
    int constructor;
    int arguments<>;
    int left[2];
    int item;
};

/* Two names that are one in camel case. */
struct my_type { int a_b; int aB; int _a_b; int _1; };
struct MyType { int ALL_CAPS; int READ3args; int XMLHttp; };

typedef int int32;
typedef string xdr_error<max>;
typedef opaque Uint8Array<>;
typedef hyper map;
typedef int dispatch_row;

union xdr_reader switch (int reader) {
case 1:
    int reader_;
case class:
    int items<>;
default:
    int value;
};

struct link {
    int link;
    int tail;
    link *next;
};

program constructors {
    version v1 {
        void constructors_then(void) = 0;
        int constructors_constructor(int32) = 1;
        promise constructors_delete(my_type, MyType) = 2;
    } = 1;
    version v2 {
        void then(void) = 0;
    } = 2;
} = 0x20000002;

/* Members of every object: their presence tells nothing. */
union own switch (int kind) {
case 1:
    int valueOf;
case 2:
    int to_string;
case 3:
    int constructor;
default:
    int has_own_property;
};

program objects {
    version o1 {
        void OBJ_NEW(void) = 0;
        void OBJ_DELETE(void) = 1;
    } = 1;
    version o2 {
        int arg1(int, int) = 0;
        int arg2(int) = 1;
        int arg3(int, int, int) = 2;
    } = 2;
} = 0x20000004;

program others {
    version v1 {
        void others_only(void) = 0;
    } = 1;
} = 0x20000003;

/* Names of TypeScript's global types, and of methods that every object inherits. */
struct partial { int part; };
struct pick { int part; };

program CONVERT {
    version CONVERT_V1 {
        string CONVERT_TO_STRING(partial) = 1;
        int CONVERT_VALUE_OF(pick) = 2;
        int CONVERT_LENGTH(string) = 3;
    } = 1;
} = 0x20000777;

/* importing.x: definitions of other modules. */
#include "included.x"

/* Not of the file that is included: it gives way in name only. */
struct IncludedKind { int x; };

union choice switch (included_kind kind) {
case INCLUDED_ONE:
    string one<INCLUDED_MAX>;
case INCLUDED_MANY:
    included_list many;
};

struct holder {
    included_head lists<INCLUDED_MIN>;
    fingerprint prints<3>;
    IncludedKind own;
};

program IMPORTING {
    version IMPORTING_V1 {
        included_list REVERSE(included_list) = 1;
        fingerprint TAKE(holder) = 2;
        choice CHOOSE(included_kind) = 3;
    } = 1;
} = 0x2000009a;

/**
 * Writes a `.x` file in which every type of XDR stands in every place where the language lets it, of what stock rpcgen
 * takes and libtirpc can do. That leaves out `quadruple`, for which libtirpc has no routine, and types without a name
 * inside others, which rpcgen refuses.
 */

/** What bounded things are bounded to, and how long fixed ones are. */
export const BOUND = 3;
const FIXED = 2;

interface Element {
  readonly id: string;
  /** `int x`, `string x<3>`: the type as it is declared without a typedef. */
  readonly declare: (name: string) => string;
  /** What elements of arrays and of optionals are called: only a name may stand there. */
  readonly name: string;
}

const named = (id: string, name: string): Element => ({ id, name, declare: (field) => `${name} ${field}` });

const declared = (id: string, declare: (name: string) => string): Element => ({
  id,
  name: `alias_${id}`,
  declare,
});

const ELEMENTS: readonly Element[] = [
  named("int", "int"),
  named("unsigned", "unsigned int"),
  named("hyper", "hyper"),
  named("uhyper", "unsigned hyper"),
  named("float", "float"),
  named("double", "double"),
  named("bool", "bool"),
  named("enum", "color"),
  named("struct", "point"),
  named("enum_union", "shape_by_enum"),
  named("int_union", "shape_by_int"),
  named("unsigned_union", "shape_by_unsigned"),
  named("bool_union", "shape_by_bool"),
  named("list", "node"),
  named("tree", "tree"),
  declared("text", (name) => `string ${name}<${BOUND}>`),
  declared("any_text", (name) => `string ${name}<>`),
  declared("fixed_bytes", (name) => `opaque ${name}[5]`),
  declared("bytes", (name) => `opaque ${name}<${BOUND}>`),
  declared("any_bytes", (name) => `opaque ${name}<>`),
  declared("fixed_array", (name) => `point ${name}[${FIXED}]`),
  declared("array", (name) => `point ${name}<${BOUND}>`),
  declared("any_array", (name) => `point ${name}<>`),
  declared("optional", (name) => `point *${name}`),
  declared("link", (name) => `node *${name}`),
];

/** The types that the elements are made of. */
const FOUNDATION = `
const LARGEST = 0xffffffff;

enum color { RED = 0, GREEN = 7, BLUE = -2147483648, BLACK = 2147483647 };

struct point { int x; hyper y; };

union shape_by_enum switch (color which) {
case RED:
    void;
case GREEN:
case BLUE:
    point corner;
default:
    double radius;
};

union shape_by_int switch (int which) {
case -1:
    point corner;
case 1:
    void;
};

union shape_by_unsigned switch (unsigned int which) {
case LARGEST:
    string name<5>;
case 0:
    int side;
default:
    void;
};

union shape_by_bool switch (bool round) {
case TRUE:
    float radius;
case FALSE:
    opaque sides<4>;
};

struct node { int value; string name<5>; node *next; };

struct tree { tree *left; unsigned int value; tree *right; };
`;

/** One element in each container: typedef, struct, union by each kind of discriminant, array, optional. */
function containersOf({ id, declare, name }: Element): string {
  return `
typedef ${declare(`alias_${id}`)};
typedef alias_${id} again_${id};
typedef ${name} fixed_${id}[${FIXED}];
typedef ${name} bounded_${id}<${BOUND}>;
typedef ${name} unbounded_${id}<>;
typedef ${name} *optional_${id};
typedef bounded_${id} grid_${id}[${FIXED}];
typedef optional_${id} holes_${id}<${BOUND}>;

struct fields_${id} {
    ${declare("bare")};
    alias_${id} renamed;
    ${name} fixed[${FIXED}];
    ${name} bounded<${BOUND}>;
    ${name} unbounded<>;
    ${name} *optional;
    grid_${id} grid;
};

union by_enum_${id} switch (color which) {
case RED:
    ${declare("bare")};
case GREEN:
    ${name} bounded<${BOUND}>;
default:
    ${name} fixed[${FIXED}];
};

union by_int_${id} switch (int which) {
case -2147483648:
    ${declare("bare")};
case 2147483647:
    ${name} *optional;
case 0:
    void;
};

union by_unsigned_${id} switch (unsigned int which) {
case LARGEST:
    alias_${id} renamed;
case 1:
    void;
default:
    ${name} unbounded<>;
};

union by_bool_${id} switch (bool which) {
case TRUE:
    ${declare("bare")};
default:
    void;
};
`;
}

export function everyTypeInEveryContainer(): string {
  return [FOUNDATION, ...ELEMENTS.map(containersOf)].join("");
}

/** Pairs of types that differ only in that the first has the bound {@link BOUND} and the second has none. */
export const BOUNDED_AND_NOT: readonly (readonly [bounded: string, unbounded: string])[] = [
  ["alias_text", "alias_any_text"],
  ["alias_bytes", "alias_any_bytes"],
  ["alias_array", "alias_any_array"],
  ...ELEMENTS.map(({ id }) => [`bounded_${id}`, `unbounded_${id}`] as const),
];

/** The unions that have no default arm, and so no value with another discriminant than these cases. */
export const UNIONS_WITHOUT_DEFAULT: readonly string[] = ELEMENTS.map(({ id }) => `by_int_${id}`);

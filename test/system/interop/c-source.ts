import {
  discriminantType,
  type FieldModel,
  type Model,
  type NamedType,
  namedTypes,
  type Type,
  type UnionModel,
} from "../../../src/rpcgen/resolve/model.ts";
import { discriminants } from "./random-value.ts";

/**
 * Writes the C that `c/exchange.c` needs of a `.x` file: for each type a function that makes a random value in the form
 * in which rpcgen declares it, one that prints it as `ValueText` does, and a row in a table.
 *
 * How rpcgen names the parts: a sequence called `x` has `x_len` and `x_val`, where `x` is the name of the typedef,
 * or of the field when it has no typedef; the arms of a union `u` are in `u_u`.
 *
 * @param header  what rpcgen made of the `.x` file
 */
export function cSource(header: string, model: Model): string {
  const types = namedTypes(model);
  const parameters = ({ name }: NamedType): string => `(${name} *v)`;
  const prototypes = types.flatMap((type) => [
    `static void make_${type.name}${parameters(type)};`,
    `static void print_${type.name}${parameters(type)};`,
  ]);
  const functions = types.flatMap((type) => [
    `\nstatic void make_${type.name}${parameters(type)}`,
    ...braces(new Statements(MAKE).ofDefinition(type)),
    `\nstatic void print_${type.name}${parameters(type)}`,
    ...braces(new Statements(PRINT).ofDefinition(type)),
  ]);
  const rows = types.map(
    ({ name }) =>
      `    { "${name}", (xdrproc_t)xdr_${name}, sizeof(${name}), (void (*)(void *))make_${name}, ` +
      `(void (*)(void *))print_${name} },`,
  );
  return [
    `#include "${header}"`,
    `#include "exchange.h"`,
    ...prototypes,
    ...functions,
    `\nconst struct exchanged_type exchanged_types[] = {`,
    ...rows,
    "};",
    `const size_t exchanged_types_count = ${types.length};`,
    "",
  ].join("\n");
}

/** What is done to a place in a value. All strings are C: `place` an expression, the results statements, a line each. */
interface Visitor {
  readonly verb: "make" | "print";
  /** @param kind  the part of the names of functions in exchange.h that tells types apart */
  readonly scalar: (kind: string, place: string) => string;
  readonly enumeration: (place: string, values: readonly number[]) => string;
  readonly fixedBytes: (place: string, length: number) => string;
  readonly text: (place: string, bound: string) => string;
  readonly bytes: (length: string, content: string, bound: string) => readonly string[];
  /** What comes before the elements of a variable array. */
  readonly sized: (length: string, content: string, bound: string) => readonly string[];
  /** What comes before a pointer is followed; ends with the `if` for that it can be. */
  readonly pointer: (place: string) => readonly string[];
  readonly afterPointer: readonly string[];
  /** What stands around and between parts. */
  readonly mark: (text: string) => readonly string[];
  readonly between: (index: string) => readonly string[];
}

const MAKE: Visitor = {
  verb: "make",
  scalar: (kind, place) => `${place} = make_${kind}();`,
  enumeration: (place, values) =>
    `{ static const int all[] = { ${values.map(cInt).join(", ")} }; ${place} = all[below(${values.length})]; }`,
  fixedBytes: (place, length) => `make_bytes(${place}, ${length});`,
  text: (place, bound) => `${place} = make_text(${bound});`,
  bytes: (length, content, bound) => [
    `${length} = make_length(${bound}, BYTES_MAX);`,
    `${content} = allocate(${length}, 1);`,
    `make_bytes(${content}, ${length});`,
  ],
  sized: (length, content, bound) => [
    `${length} = make_length(${bound}, ELEMENTS_MAX);`,
    `${content} = allocate(${length}, sizeof *${content});`,
  ],
  pointer: (place) => [`${place} = enter() ? allocate(1, sizeof *${place}) : NULL;`, `if (${place} != NULL)`],
  afterPointer: ["leave();"],
  mark: () => [],
  between: () => [],
};

const PRINT: Visitor = {
  verb: "print",
  scalar: (kind, place) => `print_${kind}(${place});`,
  enumeration: (place) => `print_int(${place});`,
  fixedBytes: (place, length) => `print_bytes(${place}, ${length});`,
  text: (place) => `print_text(${place});`,
  bytes: (length, content) => [`print_bytes(${content}, ${length});`],
  sized: () => [],
  pointer: (place) => [`putchar(${place} == NULL ? '-' : '+');`, `if (${place} != NULL)`],
  afterPointer: [],
  mark: (text) => [`fputs("${text}", stdout);`],
  between: (index) => [`if (${index} > 0) putchar(',');`],
};

class Statements {
  private readonly visitor: Visitor;
  private loops = 0;

  constructor(visitor: Visitor) {
    this.visitor = visitor;
  }

  /** The body of the function for a type whose value `v` points to. */
  ofDefinition(type: NamedType): string[] {
    switch (type.kind) {
      case "enum":
        return [
          this.visitor.enumeration(
            "*v",
            type.members.map(({ value }) => value),
          ),
        ];
      case "typedef":
        return this.of("(*v)", type.name, type.target);
      case "struct":
        return this.surrounded(
          "{",
          type.fields.flatMap((field, index) => [
            ...(index === 0 ? [] : this.visitor.mark(",")),
            ...this.field("v->", field),
          ]),
          "}",
        );
      case "union":
        return this.union(type);
    }
  }

  /** @param name  what the type is called in the `.x` file; of a type without a name, the name of the field */
  private of(place: string, name: string, type: Type): string[] {
    const { visitor } = this;
    switch (type.kind) {
      case "void":
        return [];
      case "fixed opaque":
        return [visitor.fixedBytes(place, type.bound!.value)];
      case "string":
        return [visitor.text(place, boundOf(type))];
      case "variable opaque":
        return [...visitor.bytes(`${place}.${name}_len`, `${place}.${name}_val`, boundOf(type))];
      case "fixed array":
        return this.array(place, String(type.bound!.value), type.element);
      case "variable array": {
        const [length, content] = [`${place}.${name}_len`, `${place}.${name}_val`];
        return [
          ...visitor.sized(length, content, boundOf(type)),
          ...this.array(content, length, type.element),
        ];
      }
      case "optional": {
        const target = [...this.of(`(*${place})`, "", type.element), ...visitor.afterPointer];
        return [...visitor.pointer(place), ...braces(target)];
      }
      case "quadruple":
        throw new Error("libtirpc has no routine for quadruple");
      case "enum":
      case "struct":
      case "union":
      case "typedef":
        return [`${visitor.verb}_${type.name}(&${place});`];
      default:
        return [visitor.scalar(type.kind, place)];
    }
  }

  private array(content: string, length: string, element: Type): string[] {
    const index = `i${this.loops++}`;
    const each = [...this.visitor.between(index), ...this.of(`${content}[${index}]`, "", element)];
    const loop = [`for (u_int ${index} = 0; ${index} < ${length}; ${index}++)`, ...braces(each)];
    return this.surrounded("[", loop, "]");
  }

  private union(union: UnionModel): string[] {
    const tag = `v->${union.discriminant.name}`;
    const cases = union.arms.flatMap(({ labels, field }) => [
      ...labels.map(({ value }) => `case ${cInt(Number(value))}:`),
      ...this.arm(union, field),
    ]);
    const otherwise = ["default:", ...this.arm(union, union.otherwise?.field)];
    return this.surrounded(
      "(",
      [
        this.discriminant(union, tag),
        ...this.visitor.mark(":"),
        `switch (${tag})`,
        ...braces([...cases, ...otherwise]),
      ],
      ")",
    );
  }

  private discriminant(union: UnionModel, tag: string): string {
    if (this.visitor.verb === "make") return this.visitor.enumeration(tag, discriminants(union));
    return this.visitor.scalar(discriminantType(union).kind === "uint" ? "uint" : "int", tag);
  }

  private arm(union: UnionModel, field: FieldModel | undefined): string[] {
    return [...(field === undefined ? [] : this.field(`v->${union.name}_u.`, field)), "break;"];
  }

  private field(owner: string, field: FieldModel): string[] {
    return this.of(`${owner}${field.name}`, field.name, field.type);
  }

  private surrounded(before: string, statements: readonly string[], after: string): string[] {
    return [...this.visitor.mark(before), ...statements, ...this.visitor.mark(after)];
  }
}

function braces(statements: readonly string[]): string[] {
  return ["{", ...statements, "}"];
}

function boundOf(type: Extract<Type, { bound: unknown }>): string {
  return type.bound === undefined ? "UNBOUNDED" : `${type.bound.value}U`;
}

/** As an int: the least one has no literal in C, since its digits alone are too large, and a larger one wraps around. */
function cInt(value: number): string {
  const int = value | 0;
  return int < 0 ? `(-${-(int + 1)} - 1)` : String(int);
}

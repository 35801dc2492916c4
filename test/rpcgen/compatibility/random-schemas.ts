/** Random `.x` files, and random edits of them. The edits know nothing about which of them are safe. */
import { seededRandom } from "../../support/seeded-random.ts";

interface Field {
  name: string;
  type: string;
  shape: "plain" | "optional" | "fixed" | "variable";
  bound: number;
}

interface Arm {
  label: number | "default";
  field: Field | undefined;
}

interface Struct {
  name: string;
  fields: Field[];
  /** If this is set, the type is written as a union with these arms, each of which ends with `fields`. */
  arms?: Arm[];
}

export interface Schema {
  members: { name: string; value: number }[];
  /** Each struct contains only earlier structs by value, but may point to any. */
  structs: Struct[];
  alias: Field;
  discriminant: "int" | "unsigned int" | "color";
  arms: Arm[];
  procedures: { name: string; number: number; args: string; result: string }[];
}

/** The label of the arms that edits add. */
export const NEW_LABEL = 2;

const SCALARS = ["int", "unsigned int", "hyper", "bool", "float", "color", "string", "opaque"];

export class RandomSchemas {
  private readonly random: () => number;
  private names = 0;

  constructor(seed: number) {
    this.random = seededRandom(seed);
  }

  schema(): Schema {
    const structs: Schema["structs"] = [];
    for (const name of ["first", "second", "third"]) {
      const types = [...SCALARS, "alias", "choice", ...structs.map((struct) => struct.name)];
      structs.push({ name, fields: Array.from({ length: 1 + this.below(3) }, () => this.field(types)) });
    }
    if (this.below(2) === 0)
      structs[0]!.fields.push({ ...this.field([this.pick(structs).name]), shape: "optional" });
    this.pick(structs).fields.unshift({ ...this.field(["choice"]), shape: "plain" });
    const types = ["first", "second", "third", "choice", "alias", "color"];
    return {
      members: [0, 1, 2].map((value) => ({ name: this.name("M"), value })),
      structs,
      alias: this.field(SCALARS),
      discriminant: this.pick(["int", "color"] as const),
      arms: [this.arm(0), this.arm(this.pick([1, "default"] as const))],
      procedures: Array.from({ length: this.below(3) }, (_, at) => ({
        name: this.name("P"),
        number: at + 1,
        args: this.pick(types),
        result: this.pick(types),
      })),
    };
  }

  /** Returns a copy with one or two edits. It need not be a valid file. */
  edited(original: Schema): Schema {
    const schema = structuredClone(original);
    for (let left = 1 + this.below(2); left > 0; left--) this.pick(this.edits(schema))();
    return schema;
  }

  /** Returns a copy in which a union with the arms of `choice` has replaced a struct and its first field. */
  withUnion(original: Schema): Schema {
    const schema = structuredClone(original);
    const suitable = schema.structs.filter(({ fields }) => fields[0]!.type === "choice");
    const struct = this.pick(this.below(4) === 0 ? schema.structs : suitable);
    // Optional data is a union too, but its decoded value has no tag, so an exchange could not compare the two.
    if (struct.fields.length > 1 && struct.fields[0]!.shape !== "optional") struct.fields.shift();
    struct.arms = structuredClone(schema.arms);
    return schema;
  }

  /** Deals the definitions out to three files, and returns their texts. */
  files(schema: Schema): string[] {
    const files: string[][] = [[], [], []];
    for (const definition of textOf(schema).split("\n")) this.pick(files).push(definition);
    return files.map((definitions) => definitions.join("\n"));
  }

  private edits(schema: Schema): (() => unknown)[] {
    const { members, structs, procedures } = schema;
    const arms = this.pick([schema, ...structs].flatMap((type) => (type.arms ? [type.arms] : [])));
    const { fields } = this.pick(structs);
    const all = [
      schema.alias,
      ...structs.flatMap((struct) => struct.fields),
      ...arms.flatMap((arm) => arm.field ?? []),
    ];
    const field = this.pick(all);
    const remove = (list: unknown[]) => list.length > 1 && list.splice(this.below(list.length), 1);
    return [
      () => Object.assign(field, { name: this.name("f") }),
      () => Object.assign(field, { type: this.pick(SCALARS) }),
      () => Object.assign(field, { shape: this.field(SCALARS).shape }),
      () => all.map((one) => Object.assign(one, { bound: one.bound + (one.shape === "variable" ? 1 : 0) })),
      () => Object.assign(field, { bound: 1 + this.below(3) }),
      () => fields.splice(this.below(fields.length + 1), 0, this.field(SCALARS)),
      () => remove(fields),
      () => fields.reverse(),
      () => {
        const [one, other] = [fields[0]!, fields.at(-1)!];
        [one.name, other.name] = [other.name, one.name];
      },
      () => {
        const group = { name: this.name("group"), fields: fields.splice(this.below(fields.length), 2) };
        fields.push({ ...this.field([group.name]), shape: "plain" });
        structs.push(group);
      },
      () => members.push({ name: this.name("M"), value: 3 + this.below(2) }),
      () => remove(members),
      () => Object.assign(this.pick(members), { value: this.below(4) }),
      () => Object.assign(this.pick(members), { name: this.name("M") }),
      () => arms.unshift(this.arm(NEW_LABEL)),
      () => arms.unshift({ label: NEW_LABEL, field: this.field(SCALARS) }),
      () => arms.push(this.arm("default")),
      () => remove(arms),
      () => Object.assign(this.pick(arms), { field: this.arm(0).field }),
      () => Object.assign(schema, { discriminant: this.pick(["int", "unsigned int", "color"]) }),
      () => procedures.push({ name: this.name("P"), number: 9, args: "first", result: "color" }),
      () => remove(procedures),
      () => Object.assign(procedures[0] ?? {}, { [this.pick(["args", "result"])]: this.pick(structs).name }),
    ];
  }

  private arm(label: Arm["label"]): Arm {
    return { label, field: this.below(3) === 0 ? undefined : this.field(SCALARS) };
  }

  private field(types: readonly string[]): Field {
    const shape = this.pick(["plain", "plain", "plain", "optional", "fixed", "variable"] as const);
    return { name: this.name("f"), type: this.pick(types), shape, bound: 1 + this.below(2) };
  }

  private name(prefix: string): string {
    return `${prefix}${this.names++}`;
  }

  private below(count: number): number {
    return Math.floor(this.random() * count);
  }

  private pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)]!;
  }
}

function declaration({ name, type, shape, bound }: Field): string {
  if (shape === "fixed" && type !== "string") return `${type} ${name}[${bound}];`;
  if (shape === "variable" || type === "string" || type === "opaque") return `${type} ${name}<${bound}>;`;
  return `${type} ${shape === "optional" ? "*" : ""}${name};`;
}

function unionText(name: string, discriminant: string, arms: readonly Arm[], rest: readonly Field[]): string {
  const cases = arms.map(({ label, field }) => {
    const fields = [...(field ? [field] : []), ...rest].map(declaration);
    const body = rest.length > 0 ? `struct { ${fields.join(" ")} } arm_${label};` : (fields[0] ?? "void;");
    return `${label === "default" ? label : `case ${label}`}: ${body}`;
  });
  return `union ${name} switch (${discriminant} tag) { ${cases.join(" ")} };`;
}

/** Returns a file with one definition on each line. */
export function textOf({ members, structs, alias, discriminant, arms, procedures }: Schema): string {
  const calls = procedures.map(({ name, number, args, result }) => `${result} ${name}(${args}) = ${number};`);
  return [
    `enum color { ${members.map(({ name, value }) => `${name} = ${value}`).join(", ")} };`,
    `typedef ${declaration({ ...alias, name: "alias" })}`,
    unionText("choice", discriminant, arms, []),
    ...structs.map((struct) =>
      struct.arms
        ? unionText(struct.name, discriminant, struct.arms, struct.fields)
        : `struct ${struct.name} { ${struct.fields.map(declaration).join(" ")} };`,
    ),
    calls.length === 0 ? "" : `program PROG { version VERS { ${calls.join(" ")} } = 1; } = 1;`,
  ].join("\n");
}

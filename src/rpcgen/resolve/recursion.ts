import { onCycles } from "./depth-first.ts";
import {
  type FieldModel,
  type Model,
  type NamedType,
  namedTypes,
  type StructModel,
  type Type,
  type TypedefModel,
  withoutTypedefs,
} from "./model.ts";

/** Which types may contain themselves, and so need more care when untrusted bytes are decoded. */
export class Recursion {
  private readonly recursive: ReadonlySet<NamedType>;

  constructor(model: Model) {
    const types = namedTypes(model);
    const typedefs = types.filter((type) => type.kind === "typedef");
    const others = [...onCycles(types, neighbours)].filter((type) => type.kind !== "typedef");
    // A typedef counts as recursive only in a cycle of typedefs. In other cycles, a struct or union tracks the depth.
    this.recursive = new Set<NamedType>([...others, ...onCycles(typedefs, typedefsBehind)]);
  }

  /**
   * Whether decoding a value of the type may decode another one inside it, other than along a linked list.
   */
  isRecursive(type: NamedType): boolean {
    return this.recursive.has(type);
  }
}

/**
 * The fields of a linked list's node, `struct node { …; node *next; …; }`. XDR encodes the `before` fields
 * from the first node to the last, and then the `after` fields from the last node back to the first.
 */
export interface LinkedList {
  readonly before: readonly FieldModel[];
  readonly link: FieldModel;
  readonly after: readonly FieldModel[];
}

/**
 * Splits a struct at its last pointer to its own type, or returns undefined if it has none. Generated code
 * follows this pointer in a loop, so that the length of a list costs no stack.
 */
export function linkedList(struct: StructModel): LinkedList | undefined {
  const { fields } = struct;
  const index = fields.findLastIndex((field) => {
    const type = withoutTypedefs(field.type);
    return type.kind === "optional" && withoutTypedefs(type.element) === struct;
  });
  if (index === -1) return undefined;
  return { before: fields.slice(0, index), link: fields[index]!, after: fields.slice(index + 1) };
}

/** Returns the link of a linked list if it is the struct's last field. */
export function tailLink(struct: StructModel): FieldModel | undefined {
  const list = linkedList(struct);
  return list?.after.length === 0 ? list.link : undefined;
}

/** Whether an optional's value must be wrapped in an object, because the element itself can be null. */
export function isBoxed(element: Type): boolean {
  return withoutTypedefs(element).kind === "optional";
}

/** Returns the named types that `type` refers to directly, except through the link of a linked list. */
function neighbours(type: NamedType): NamedType[] {
  return fieldTypes(type).flatMap(namedIn);
}

function typedefsBehind(type: TypedefModel): TypedefModel[] {
  return neighbours(type).filter((other) => other.kind === "typedef");
}

function fieldTypes(type: NamedType): Type[] {
  switch (type.kind) {
    case "enum":
      return [];
    case "typedef":
      return [type.target];
    case "struct": {
      const link = linkedList(type)?.link;
      return type.fields.filter((field) => field !== link).map((field) => field.type);
    }
    case "union": {
      const fields = [...type.arms.map((arm) => arm.field), type.otherwise?.field];
      return fields.flatMap((field) => (field === undefined ? [] : [field.type]));
    }
  }
}

function namedIn(type: Type): NamedType[] {
  switch (type.kind) {
    case "enum":
    case "struct":
    case "union":
    case "typedef":
      return [type];
    case "optional":
    case "fixed array":
    case "variable array":
      return namedIn(type.element);
    default:
      return [];
  }
}

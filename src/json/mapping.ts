import type { EncodedSizes } from "../rpcgen/resolve/encoded-size.ts";
import {
  discriminantType,
  type FieldModel,
  type LabelModel,
  type NamedType,
  type StructModel,
  type Type,
  type UnionModel,
  withoutTypedefs,
} from "../rpcgen/resolve/model.ts";
import { isBoxed, tailLink } from "../rpcgen/resolve/recursion.ts";
import { decodeXdr, encodeXdr } from "../xdr/index.ts";
import { opaquePart, stringPart } from "./bytes.ts";
import {
  arrayPart,
  type Field,
  listPart,
  nestedPart,
  optionalPart,
  structPart,
  unionPart,
} from "./containers.ts";
import { expected } from "./misfit.ts";
import type { Json, Part } from "./part.ts";
import { enumPart, scalarPart } from "./scalars.ts";

const VOID: Part = {
  decode: () => null,
  encode(_writer, value) {
    if (value !== null && value !== undefined) throw expected("null", value);
  },
};

/** Returns the node struct if `type` is a linked list whose link is the last field, or undefined otherwise. */
export function listIn(type: Type): StructModel | undefined {
  const bare = withoutTypedefs(type);
  return bare.kind === "struct" && tailLink(bare) !== undefined ? bare : undefined;
}

/** Returns the JSON key of a union's arm. An arm named like the discriminant, which C allows, gets an underscore. */
export function armName({ discriminant }: UnionModel, { name }: FieldModel): string {
  return name === discriminant.name ? `${name}_` : name;
}

/** The JSON form of the discriminant that selects an arm. */
export function tagOf(union: UnionModel, { value }: LabelModel): Json {
  const type = discriminantType(union);
  if (type.kind === "enum")
    return type.members.find((member) => member.value === value)?.name ?? Number(value);
  if (type.kind === "bool") return value === 1;
  return type.kind === "hyper" || type.kind === "uhyper" ? String(value) : Number(value);
}

/**
 * Builds the JSON codec for each XDR type, and caches the codecs of named types. docs/reference/rpcgen.md lists the
 * forms.
 */
export class Mapping {
  private readonly sizes: EncodedSizes;
  private readonly showsText: boolean;
  /** The codec of each named type, or undefined while it is being built. A linked list's entry handles one node. */
  private readonly named = new Map<NamedType, Part | undefined>();

  constructor(sizes: EncodedSizes, showsText: boolean) {
    this.sizes = sizes;
    this.showsText = showsText;
  }

  partOf(type: Type): Part {
    switch (type.kind) {
      case "void":
        return VOID;
      case "fixed opaque":
      case "variable opaque":
        return opaquePart(type, this.showsText);
      case "string":
        return stringPart(type);
      case "fixed array":
      case "variable array": {
        const { kind, element, bound } = type;
        return arrayPart(
          this.partOf(element),
          kind === "fixed array",
          bound?.value,
          this.sizes.bytesMin(element),
        );
      }
      case "optional": {
        const list = listIn(type.element);
        return list
          ? listPart(this.once(list), true)
          : optionalPart(this.partOf(type.element), isBoxed(type.element));
      }
      case "struct":
        return listIn(type) ? listPart(this.once(type), false) : this.once(type);
      case "enum":
      case "union":
      case "typedef":
        return this.once(type);
      case "external":
        throw new TypeError(`nothing is known of ${type.name} but its name`);
      default:
        return scalarPart(type);
    }
  }

  private once(type: NamedType): Part {
    if (this.named.has(type)) return this.named.get(type) ?? nestedPart(() => this.named.get(type)!);
    this.named.set(type, undefined);
    const part = this.make(type);
    this.named.set(type, part);
    return part;
  }

  private make(type: NamedType): Part {
    switch (type.kind) {
      case "enum":
        return enumPart(type);
      case "typedef":
        return this.partOf(type.target);
      case "struct":
        return structPart(
          type.fields.filter((field) => field !== tailLink(type)).map((field) => this.fieldOf(field)),
        );
      case "union":
        return this.unionOf(type);
    }
  }

  private unionOf(union: UnionModel): Part {
    const armOf = (field: FieldModel | undefined): Field | null =>
      field === undefined ? null : { name: armName(union, field), part: this.partOf(field.type) };
    const arms = new Map<Json, Field | null>();
    for (const { labels, field } of union.arms) {
      const arm = armOf(field);
      for (const label of labels) arms.set(tagOf(union, label), arm);
    }
    const otherwise = union.otherwise && armOf(union.otherwise.field);
    const tag = this.fieldOf(union.discriminant);
    return unionPart(
      tag,
      (value) => (arms.has(value) ? arms.get(value) : otherwise),
      (value) =>
        arms.has(value as Json)
          ? (value as Json)
          : decodeXdr<Json>(tag.part, encodeXdr<unknown>(tag.part, value)),
    );
  }

  private fieldOf({ name, type }: FieldModel): Field {
    return { name, part: this.partOf(type) };
  }
}

import type { FieldModel, StructModel, Type, UnionModel } from "../rpcgen/resolve/model.ts";
import { discriminantType } from "../rpcgen/resolve/model.ts";
import { isBoxed, tailLink } from "../rpcgen/resolve/recursion.ts";
import { XdrError } from "../xdr/index.ts";
import { armName, listIn, tagOf } from "./mapping.ts";
import type { Json } from "./part.ts";

/**
 * Once an example value has this many items, further optionals and variable arrays are left empty. This limits its size
 * if many types refer to each other.
 */
const SHOWN_ITEMS = 1000;
const ITEMS_MAX = 1 << 20;

/**
 * Builds an example value that shows a type's structure, with zeros, one element in each variable array, and the first
 * arm of each union.
 * @param trail  the enclosing types
 * @returns the value, or undefined if it would have to contain one of the enclosing types
 */
export function templateOf(
  type: Type,
  trail: readonly Type[] = [],
  made: { items: number } = { items: 0 },
): Json | undefined {
  if (trail.includes(type)) return undefined;
  made.items += type.kind === "fixed array" || type.kind === "fixed opaque" ? type.bound!.value : 1;
  if (made.items > ITEMS_MAX) throw new XdrError("XDR_TOO_LONG", "the type is too large for a template");
  const mayBeEmpty = type.kind === "optional" || type.kind === "variable array";
  const inner = (part: Type): Json | undefined =>
    mayBeEmpty && made.items > SHOWN_ITEMS ? undefined : templateOf(part, [...trail, type], made);
  switch (type.kind) {
    case "void":
    case "external":
      return null;
    case "bool":
      return false;
    case "hyper":
    case "uhyper":
      return "0";
    case "quadruple":
      return "00".repeat(16);
    case "fixed opaque":
      return "00".repeat(type.bound!.value);
    case "variable opaque":
    case "string":
      return "";
    case "enum":
      return type.members[0]!.name;
    case "typedef":
      return inner(type.target);
    case "fixed array":
    case "variable array": {
      const isFixed = type.kind === "fixed array";
      const element = type.bound?.value === 0 ? undefined : inner(type.element);
      if (element === undefined) return isFixed && type.bound!.value > 0 ? undefined : [];
      return new Array<Json>(isFixed ? type.bound!.value : 1).fill(element);
    }
    case "optional": {
      const value = inner(type.element);
      if (value === undefined) return listIn(type.element) ? [] : null;
      return isBoxed(type.element) ? { value } : value;
    }
    case "struct":
      return structTemplate(type, inner);
    case "union":
      return unionTemplate(type, inner);
    default:
      return 0;
  }
}

type Inner = (type: Type) => Json | undefined;

function structTemplate(struct: StructModel, inner: Inner): Json | undefined {
  const link = tailLink(struct);
  const entries = struct.fields
    .filter((field) => field !== link)
    .map(({ name, type }) => [name, inner(type)]);
  if (entries.some(([, value]) => value === undefined)) return undefined;
  return link === undefined ? Object.fromEntries(entries) : [Object.fromEntries(entries)];
}

function unionTemplate(union: UnionModel, inner: Inner): Json | undefined {
  const choices = union.arms.map(({ labels, field }): [Json, FieldModel | undefined] => [
    tagOf(union, labels[0]!),
    field,
  ]);
  const type = discriminantType(union);
  const taken = union.arms.flatMap(({ labels }) => labels.map(({ value }) => Number(value)));
  const candidates =
    type.kind === "enum" ? type.members.map(({ value }) => value) : [...taken.keys(), taken.length];
  const value = candidates.find((one) => !taken.includes(one));
  if (union.otherwise !== undefined && value !== undefined)
    choices.push([tagOf(union, { value, constant: undefined }), union.otherwise.field]);
  for (const [tag, field] of choices) {
    const head = { [union.discriminant.name]: tag };
    if (field === undefined) return head;
    const arm = inner(field.type);
    if (arm !== undefined) return { ...head, [armName(union, field)]: arm };
  }
  return undefined;
}

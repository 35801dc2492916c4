import { UNBOUNDED, XdrError } from "../xdr/index.ts";
import { expected, listed, shown, within } from "./misfit.ts";
import { isObject, type Json, onlyValue, type Part } from "./part.ts";

export interface Field {
  readonly name: string;
  readonly part: Part;
}

type Writer = Parameters<Part["encode"]>[0];
type Reader = Parameters<Part["decode"]>[0];

function decodeAt(reader: Reader, part: Pick<Part, "decode">, step: string | number): Json {
  const { position } = reader;
  try {
    return part.decode(reader);
  } catch (error) {
    throw within(error, stepText(step), position);
  }
}

function encodeAt(writer: Writer, part: Part, step: string | number, value: unknown): void {
  try {
    part.encode(writer, value);
  } catch (error) {
    throw within(error, stepText(step));
  }
}

function stepText(step: string | number): string {
  return typeof step === "number" ? `[${step}]` : `.${step}`;
}

export function structPart(fields: readonly Field[]): Part {
  const names = fields.map(({ name }) => name);
  const known = new Set(names);
  return {
    decode(reader) {
      const value = {};
      for (const { name, part } of fields) set(value, name, decodeAt(reader, part, name));
      return value;
    },
    encode(writer, value) {
      if (!isObject(value)) throw expected(`an object with ${listed(names) || "no field"}`, value);
      const other = Object.keys(value).find((key) => !known.has(key));
      if (other !== undefined)
        throw new XdrError(
          "XDR_OUT_OF_RANGE",
          `there is no field ${shown(other)}; expected ${listed(names) || "none"}`,
        );
      for (const { name, part } of fields) encodeAt(writer, part, name, ownOf(value, name));
    },
  };
}

function set(object: Record<string, Json>, name: string, value: Json): void {
  if (name !== "__proto__") object[name] = value;
  else Object.defineProperty(object, name, { value, enumerable: true, writable: true, configurable: true });
}

function ownOf(value: Readonly<Record<string, unknown>>, name: string): unknown {
  return Object.hasOwn(value, name) ? value[name] : undefined;
}

/**
 * Returns the JSON codec for a union.
 * @param armOf  returns the arm for a discriminant's JSON value, null for a void arm, or undefined if there is no arm
 * @param normalize  converts an accepted discriminant, such as an enum alias, to the JSON value that decoding produces
 */
export function unionPart(
  tag: Field,
  armOf: (tag: Json) => Field | null | undefined,
  normalize: (tag: unknown) => Json,
): Part {
  const arm = (value: Json): Field | null => {
    const found = armOf(value);
    if (found === undefined)
      throw new XdrError("XDR_BAD_UNION", `there is no arm for ${tag.name} ${shown(value)}`);
    return found;
  };
  return {
    decode(reader) {
      const value = decodeAt(reader, tag.part, tag.name);
      const field = arm(value);
      const union = {};
      set(union, tag.name, value);
      if (field !== null) set(union, field.name, decodeAt(reader, field.part, field.name));
      return union;
    },
    encode(writer, value) {
      if (!isObject(value)) throw expected(`an object with ${tag.name}`, value);
      encodeAt(writer, tag.part, tag.name, ownOf(value, tag.name));
      const field = arm(normalize(value[tag.name]));
      const other = Object.keys(value).find((key) => key !== tag.name && key !== field?.name);
      if (other !== undefined) {
        const problem = `with ${tag.name} ${shown(value[tag.name])} there is no field ${shown(other)}`;
        throw new XdrError("XDR_BAD_UNION", `${problem}; expected ${field?.name ?? "no other"}`);
      }
      if (field !== null) encodeAt(writer, field.part, field.name, ownOf(value, field.name));
    },
  };
}

/**
 * Returns the JSON codec for an array.
 * @param bytesMin  the minimum encoded size of an element
 */
export function arrayPart(
  element: Part,
  isFixed: boolean,
  bound: number = UNBOUNDED,
  bytesMin: number = 0,
): Part {
  return {
    decode(reader) {
      const values: Json[] = [];
      const length = isFixed ? bound : reader.arrayLength(bound, bytesMin);
      for (let at = 0; at < length; at++) values.push(decodeAt(reader, element, at));
      return values;
    },
    encode(writer, values) {
      if (!Array.isArray(values)) throw expected("an array", values);
      if (isFixed) writer.fixedArrayLength(values, bound);
      else writer.arrayLength(values, bound);
      for (let at = 0; at < values.length; at++) encodeAt(writer, element, at, values[at]);
    },
  };
}

/** Returns the codec that represents a procedure's multiple arguments as a JSON array. */
export function tuplePart(parts: readonly Part[]): Part {
  return {
    decode: (reader) => parts.map((part, at) => decodeAt(reader, part, at)),
    encode(writer, values) {
      if (!Array.isArray(values) || values.length !== parts.length)
        throw expected(`an array of ${parts.length}`, values, "XDR_BAD_LENGTH");
      for (const [at, part] of parts.entries()) encodeAt(writer, part, at, values[at]);
    },
  };
}

/**
 * Returns the codec that represents a linked list as a JSON array of its nodes, without their links.
 * @param mayBeEmpty  whether the list begins with a pointer instead of a node
 */
export function listPart(node: Part, mayBeEmpty: boolean): Part {
  const link: Pick<Part, "decode"> = { decode: (reader) => reader.bool() };
  return {
    decode(reader) {
      const nodes: Json[] = [];
      for (let at = 0; (at === 0 && !mayBeEmpty) || decodeAt(reader, link, at); at++)
        nodes.push(decodeAt(reader, node, at));
      return nodes;
    },
    encode(writer, value) {
      const nodes = value ?? [];
      if (!Array.isArray(nodes) || (nodes.length === 0 && !mayBeEmpty))
        throw expected(mayBeEmpty ? "an array" : "an array of at least 1", value);
      for (let at = 0; at < nodes.length; at++) {
        if (at > 0 || mayBeEmpty) writer.bool(true);
        encodeAt(writer, node, at, nodes[at]);
      }
      writer.bool(false);
    },
  };
}

/**
 * Returns the JSON codec for optional data.
 * @param isBoxed  whether a present value is wrapped as `{"value": …}`, because it can itself be null
 */
export function optionalPart(element: Part, isBoxed: boolean): Part {
  return {
    decode(reader) {
      if (!reader.bool()) return null;
      return isBoxed ? { value: decodeAt(reader, element, "value") } : element.decode(reader);
    },
    encode(writer, value) {
      const isThere = value !== null && value !== undefined;
      writer.bool(isThere);
      if (!isThere) return;
      if (!isBoxed) return element.encode(writer, value);
      if (onlyValue(value, "value") === undefined) throw expected('null, or {"value": …}', value);
      encodeAt(writer, element, "value", onlyValue(value, "value"));
    },
  };
}

/** The maximum nesting depth of a recursive value. Deeper JSON would overflow the stack. */
export const DEPTH_MAX = 512;
let depth = 0;

/** Returns the codec for a recursive reference to a type. It resolves `part` lazily and limits the nesting depth. */
export function nestedPart(part: () => Part): Part {
  return {
    decode(reader) {
      reader.enter();
      const value = part().decode(reader);
      reader.leave();
      return value;
    },
    encode(writer, value) {
      try {
        if (++depth > DEPTH_MAX) throw new XdrError("XDR_TOO_DEEP", `nested deeper than ${DEPTH_MAX}`);
        part().encode(writer, value);
      } finally {
        depth -= 1;
      }
    },
  };
}

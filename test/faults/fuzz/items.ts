/** What an item of a message is for. */
export type ItemKind =
  | "xid"
  | "mtype"
  | "rpcvers"
  | "prog"
  | "vers"
  | "proc"
  | "flavor"
  /** The length of the body of an `opaque_auth`. */
  | "auth length"
  | "int"
  | "uint"
  | "hyper"
  | "float"
  | "double"
  | "bool"
  /** Whether the value of an optional follows. */
  | "flag"
  | "enum"
  | "discriminant"
  /** Of opaque data or a string, in bytes; these follow it as "opaque" or "text", and then "padding", empty or not. */
  | "length"
  /** Of an array, in elements. */
  | "count"
  | "opaque"
  | "text"
  | "padding"
  /** Several values in one, which no mutation looks into. */
  | "many";

/** Which part of a call an item belongs to. */
export type Part = "header" | "cred" | "verf" | "args";

/** A run of bytes of a message, and what they are. Items are not changed, only replaced. */
export interface Item {
  readonly kind: ItemKind;
  readonly part: Part;
  /** As in the `.x` file. */
  readonly name: string;
  readonly bytes: Buffer;
  /** What a length, a count or the bytes behind it may come to. */
  readonly bound: number | undefined;
  /** The values of an enum. */
  readonly members: readonly number[] | undefined;
}

/** A message that still knows what its bytes are. */
export type Items = Item[];

export function messageOf(items: readonly Item[]): Buffer {
  return Buffer.concat(items.map((item) => item.bytes));
}

export function word(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(4);
  bytes.writeUInt32BE(value >>> 0);
  return bytes;
}

export function words(...values: readonly number[]): Buffer {
  const bytes = Buffer.allocUnsafe(values.length * 4);
  values.forEach((value, i) => {
    bytes.writeUInt32BE(value >>> 0, i * 4);
  });
  return bytes;
}

/** What `item` says as a number; 0 where it is not a word. */
export function wordOf(item: Item): number {
  return item.bytes.length === 4 ? item.bytes.readUInt32BE() : 0;
}

/** How many bytes of padding follow `length` bytes. */
export function paddingOf(length: number): number {
  return -length & 3;
}

/** Bytes that the items of a part take. */
export function bytesOf(items: readonly Item[], part: Part): number {
  return items.reduce((sum, item) => sum + (item.part === part ? item.bytes.length : 0), 0);
}

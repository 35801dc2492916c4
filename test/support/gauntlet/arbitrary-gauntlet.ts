import fc from "../fast-check.ts";
import {
  GauntletColor,
  type GauntletEntry,
  type GauntletEverything,
  type GauntletTree,
} from "./gen/gauntlet.ts";

/** A record as generated code makes it: with a prototype. */
function record<T>(fields: { [Key in keyof T]: fc.Arbitrary<T[Key]> }): fc.Arbitrary<T> {
  return fc.record(fields, { noNullPrototype: true }) as unknown as fc.Arbitrary<T>;
}

const INT_MAX = 0x7fff_ffff;
const HYPER_MAX = (1n << 63n) - 1n;
const int32 = fc.integer({ min: -INT_MAX - 1, max: INT_MAX });
const uint32 = fc.nat(0xffff_ffff);
const color = fc.constantFrom(...Object.values(GauntletColor));
/** At most sixteen bytes of UTF-8, also of four bytes. */
const name = fc
  .string({ unit: fc.constantFrom("a", "Z", "é", "→", " ", "0", "😀"), maxLength: 16 })
  .filter((text) => Buffer.byteLength(text) <= 16);
const data = (lengths: { minLength: number; maxLength: number }): fc.Arbitrary<Uint8Array<ArrayBuffer>> =>
  fc.uint8Array(lengths).map((bytes) => new Uint8Array(bytes));

const hyper = fc.bigInt(-HYPER_MAX - 1n, HYPER_MAX);
const scalars = record<GauntletEverything["scalars"]>({
  i: int32,
  u: uint32,
  h: hyper,
  uh: fc.bigInt(0n, 2n * HYPER_MAX + 1n),
  f: fc.float({ noNaN: true }),
  d: fc.double({ noNaN: true }),
  b: fc.boolean(),
  color,
});
const bytes = record<GauntletEverything["bytes"]>({
  fixed: data({ minLength: 3, maxLength: 3 }),
  data: data({ minLength: 0, maxLength: 64 }),
  name,
});
const arrays = record<GauntletEverything["arrays"]>({
  pair: fc.array(int32, { minLength: 2, maxLength: 2 }),
  words: fc.array(uint32, { maxLength: 8 }),
  items: fc.array(bytes, { maxLength: 2 }),
});
const choice: fc.Arbitrary<GauntletEverything["choice"]> = fc.oneof(
  int32.map((number) => ({ color: GauntletColor.GAUNTLET_RED, number })),
  name.map((text) => ({ color: GauntletColor.GAUNTLET_GREEN, text })),
  fc.constant({ color: GauntletColor.GAUNTLET_BLUE }),
);
const flag: fc.Arbitrary<GauntletEverything["flag"]> = fc.oneof(
  hyper.map((since) => ({ on: true as const, since })),
  fc.constant({ on: false as const }),
);
const entries = fc
  .array(uint32, { maxLength: 20 })
  .map((ids) => ids.reduceRight<GauntletEntry | null>((next, id) => ({ id, next }), null));
const { tree } = fc.letrec<{ tree: GauntletTree | null }>((tie) => ({
  tree: fc.option(record<GauntletTree>({ value: int32, left: tie("tree"), right: tie("tree") }), {
    depthSize: "small",
  }),
}));

/** Any value that the program takes. */
export const everything: fc.Arbitrary<GauntletEverything> = record<GauntletEverything>({
  scalars,
  bytes,
  arrays,
  choice,
  flag,
  entries,
  tree,
});

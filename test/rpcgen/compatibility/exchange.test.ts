/** Random values pass between the generated codecs of two files, wherever the comparison has found no obstacle. */
import { transformSync } from "esbuild";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  type Change,
  compareInterfaces,
  type Party,
} from "../../../src/rpcgen/compatibility/compare-files.ts";
import { Interface } from "../../../src/rpcgen/compatibility/interface.ts";
import { Names } from "../../../src/rpcgen/emit/names.ts";
import { compile, Source } from "../../../src/rpcgen/index.ts";
import { type NamedType, namedTypes } from "../../../src/rpcgen/resolve/model.ts";
import * as xdr from "../../../src/xdr/index.ts";
import fc from "../../support/fast-check.ts";
import { drawn, firstSeed } from "../../support/seeds.ts";
import { ReferenceXdr } from "../reference-xdr.ts";
import { errorsOf, modelOf } from "../support.ts";
import { NEW_LABEL, RandomSchemas, type Schema, textOf } from "./random-schemas.ts";

const SCHEMAS = drawn(50);
const EDITS_PER_SCHEMA = 6;
const VALUES = 24;

/** A program that was built from one version of the file. */
class Peer {
  readonly schema: Schema;
  readonly text: string;
  private readonly types: Map<string, NamedType>;
  private readonly names: Names;
  private readonly module: { exports: Record<string, xdr.Codec<unknown>> } = { exports: {} };
  private readonly samples = new Map<string, unknown[]>();

  constructor(schema: Schema) {
    this.schema = schema;
    this.text = textOf(schema);
    const model = modelOf(this.text);
    this.types = new Map(namedTypes(model).map((type) => [type.name, type]));
    this.names = new Names(model);
    const { code } = transformSync(compile(this.text, { client: false, server: false }), {
      loader: "ts",
      format: "cjs",
    });
    new Function("module", "require", code)(this.module, () => xdr);
  }

  get typeNames(): string[] {
    return ["color", "alias", "choice", ...this.schema.structs.map(({ name }) => name)];
  }

  /** Whether a type is the type `name`, or contains it. */
  uses(type: string, name: string): boolean {
    const definitions = this.text.split("\n");
    const reached = new Set([type]);
    for (const outer of reached) {
      const { source, start } = this.types.get(outer)!.span;
      const words = definitions[source.lineAt(start) - 1]!.split(/\W+/);
      for (const word of words) if (this.types.has(word)) reached.add(word);
    }
    return reached.has(name);
  }

  codec(type: string): xdr.Codec<unknown> {
    return this.module.exports[this.names.codec(this.types.get(type)!)]!;
  }

  async values(type: string, seed: number): Promise<unknown[]> {
    if (!this.samples.has(type)) {
      const arbitrary = new ReferenceXdr(this.names, "bigint").arbitrary(this.types.get(type)!, 1);
      const values = await fc.sample(arbitrary, { seed, numRuns: VALUES });
      for (const value of values.slice(VALUES / 2)) this.aimAtNewArm(value);
      this.samples.set(type, values);
    }
    return this.samples.get(type)!;
  }

  /** Gives default arms the tag that an edit may give to a new arm. A random integer would almost never be that tag. */
  private aimAtNewArm(value: unknown): void {
    if (typeof value !== "object" || value === null) return;
    const arms = [this.schema, ...this.schema.structs].flatMap((type) => type.arms ?? []);
    const isLabel = (tag: unknown) => arms.some(({ label }) => label === tag);
    if ("tag" in value && this.schema.discriminant !== "color" && !isLabel(value.tag) && !isLabel(NEW_LABEL))
      value.tag = NEW_LABEL;
    for (const part of Object.values(value)) this.aimAtNewArm(part);
  }
}

/** Data that one peer writes and the other reads, with the party that depends on it. */
interface Exchange {
  readonly party: Party;
  readonly isFromOld: boolean;
  readonly written: string;
  /** The reader's type, or undefined if the server lacks the procedure. */
  readonly read: string | undefined;
}

function exchangesOf(old: Peer, current: Peer): Exchange[] {
  if (old.schema.procedures.length === 0)
    return old.typeNames
      .filter((type) => current.typeNames.includes(type))
      .flatMap((type) => [
        { party: "new-reader", isFromOld: true, written: type, read: type },
        { party: "old-reader", isFromOld: false, written: type, read: type },
      ]);
  const calls = (party: Party, client: Peer, server: Peer): Exchange[] =>
    client.schema.procedures.flatMap(({ number, args, result }) => {
      const served = server.schema.procedures.find((procedure) => procedure.number === number);
      const call = { party, isFromOld: client === old, written: args, read: served?.args };
      return served === undefined
        ? [call]
        : [call, { party, isFromOld: server === old, written: served.result, read: result }];
    });
  return [...calls("old-client", old, current), ...calls("new-client", current, old)];
}

/** Lists the numbers and bytes in a value in the order of the wire, without names and grouping. */
function contentOf(value: unknown): unknown[] {
  if (value === null) return [];
  if (typeof value === "string") return [...xdr.stringToBytes(value)];
  if (typeof value === "object") return Object.values(value).flatMap(contentOf);
  return [typeof value === "boolean" ? Number(value) : value];
}

/** Whether two values agree in each field that both have. Swapped fields have the same bytes, but do not agree. */
function agreeByName(one: unknown, other: unknown): boolean {
  if (typeof one !== "object" || typeof other !== "object" || one === null || other === null)
    return String(contentOf(one)) === String(contentOf(other));
  if (Array.isArray(one) !== Array.isArray(other)) return true;
  return Object.entries(one).every(
    ([name, part]) => !(name in other) || agreeByName(part, Reflect.get(other, name)),
  );
}

/** Whether every sample arrives with the same content, and is encoded to the same bytes again. */
async function succeeds(
  { written, read }: Exchange,
  writer: Peer,
  reader: Peer,
  seed: number,
): Promise<boolean> {
  if (read === undefined) return false;
  return (await writer.values(written, seed)).every((value) => {
    const bytes = xdr.encodeXdr(writer.codec(written), value);
    try {
      const received = xdr.decodeXdr(reader.codec(read), bytes);
      const sent = xdr.decodeXdr(writer.codec(written), bytes);
      const hasSameBytes = Buffer.from(xdr.encodeXdr(reader.codec(read), received)).equals(bytes);
      return (
        hasSameBytes && String(contentOf(received)) === String(contentOf(sent)) && agreeByName(sent, received)
      );
    } catch (error) {
      if (error instanceof xdr.XdrError) return false;
      throw error;
    }
  });
}

function interfaceOf(texts: readonly string[]): Interface {
  return new Interface(
    texts.map((text, at) => new Source(text, `file${at}.x`)),
    {},
  );
}

function predicts(changes: readonly Change[], { party, isFromOld }: Exchange): boolean {
  return changes.some(({ kind, affects }) => affects.includes(party) && !(kind === "addition" && isFromOld));
}

/** Checks the comparison of two peers against their exchanges: as single files, as sets of files, and with an ignored type. */
async function check(old: Peer, current: Peer, schemas: RandomSchemas, seed: number) {
  const whole = { old: interfaceOf([old.text]), new: interfaceOf([current.text]) };
  const split = {
    old: interfaceOf(schemas.files(old.schema)),
    new: interfaceOf(schemas.files(current.schema)),
  };
  const { compatible, changes } = compareInterfaces(whole);
  const explain = (what: unknown) =>
    [`seed ${seed}`, JSON.stringify({ what, changes }), old.text, current.text].join("\n\n");
  const ofSets = compareInterfaces(split);
  assert.is(ofSets.compatible, compatible, explain(ofSets));
  assert.equal(
    compareInterfaces({ old: whole.new, new: split.new }).changes,
    [],
    explain("moved definitions"),
  );

  const ignored = old.typeNames[seed % old.typeNames.length]!;
  const remaining = compareInterfaces(whole, [ignored]).changes.filter((change) => !change.ignored);
  const failed: Exchange[] = [];
  for (const exchange of exchangesOf(old, current)) {
    const [writer, reader] = exchange.isFromOld ? [old, current] : [current, old];
    if (await succeeds(exchange, writer, reader, seed)) continue;
    failed.push(exchange);
    assert.ok(predicts(changes, exchange) && predicts(ofSets.changes, exchange), explain(exchange));
    if (!writer.uses(exchange.written, ignored))
      assert.ok(predicts(remaining, exchange), explain({ exchange, ignored }));
  }
  return { compatible, changes, failed };
}

test("no exchange fails unless a change names its party, and an addition never affects the data of the old side", async () => {
  const counts = { safe: 0, safeUnions: 0, incompatible: 0, confirmed: 0 };
  for (let seed = firstSeed(SCHEMAS); seed < firstSeed(SCHEMAS) + SCHEMAS; seed++) {
    const schemas = new RandomSchemas(seed);
    const old = new Peer(schemas.schema());
    const withUnion = schemas.withUnion(old.schema);
    const unions = [withUnion, schemas.edited(withUnion)];
    const edits = Array.from({ length: EDITS_PER_SCHEMA }, () => schemas.edited(old.schema));
    for (const edited of [...unions, ...edits]) {
      if (errorsOf(textOf(edited)) !== "") continue;
      const current = new Peer(edited);
      const { compatible, changes, failed } = await check(old, current, schemas, seed);
      if (unions.includes(edited)) await check(current, old, schemas, seed);
      if (compatible && edited === withUnion) counts.safeUnions += 1;
      if (compatible && changes.length > 0) counts.safe += 1;
      if (!compatible) counts.incompatible += 1;
      if (!compatible && failed.length > 0) counts.confirmed += 1;
    }
  }
  // A comparison that rejected every edit would pass the checks above.
  assert.ok(counts.safe > SCHEMAS && counts.confirmed > counts.incompatible / 2, JSON.stringify(counts));
  assert.ok(counts.safeUnions > SCHEMAS / 3, JSON.stringify(counts));
});

test.run();

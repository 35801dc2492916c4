// test-limit-ms: 300000
// test-budget-s: 25
/** A program that was written against the baseline's TypeScript types compiles with today's. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT } from "../../support/child-programs.ts";
import { BASELINE } from "../released/release.ts";
import { textChanges, withChanges } from "./changes.ts";
import type { TextChange } from "./intended-changes.ts";
import { type Declarations, declarationsIn, edited, exportsOf } from "./types/declarations.ts";
import { brokenSignatures } from "./types/signatures.ts";
import { brokenValues } from "./types/values.ts";

type Replacement = [declared: RegExp, instead: string];

const ENTRIES = BASELINE.entries;
const FOLDERS = ENTRIES.map(([, folder]) => folder);
const RELEASED = declarationsIn(await BASELINE.package());
const TODAY = declarationsIn(ROOT);
const CHANGES = textChanges("typescript");

function releasedWith(changes: readonly TextChange[]): Declarations {
  return edited(RELEASED, (text, file) =>
    withChanges(
      text,
      changes.filter(({ at }) => at === file),
    ),
  );
}

/** Undoes the changes that apply to all files. */
function todayWithout(changes: readonly TextChange[]): Declarations {
  const everywhere = changes.filter(({ at }) => at === "*");
  return edited(TODAY, (text) =>
    everywhere.reduce((undone, { released, today }) => undone.replaceAll(today, released), text),
  );
}

function todayWith(replacements: readonly (readonly [...Replacement, ...unknown[]])[]): Declarations {
  return edited(TODAY, (text) =>
    replacements.reduce((changed, [declared, instead]) => changed.replace(declared, instead), text),
  );
}

async function brokenUses(released: Declarations, today: Declarations): Promise<string[]> {
  return [
    ...(await brokenValues(released, today, FOLDERS)),
    ...(await brokenSignatures(released, today, FOLDERS)),
  ];
}

test(`programs that use the exports of ${BASELINE.version} still compile`, async () => {
  const broken = await brokenUses(releasedWith(CHANGES), todayWithout(CHANGES));
  assert.ok(broken.length === 0, broken.join("\n").replace(/import\("[^"]*"\)\./g, ""));
});

for (const change of CHANGES)
  test(`the intended change of "${change.released}" in ${change.at} is not stale`, async () => {
    const others = CHANGES.filter((other) => other !== change);
    assert.not.equal(await brokenUses(releasedWith(others), todayWithout(others)), []);
  });

test("the comparison finds every value that the baseline exports", async () => {
  for (const [entry, folder] of ENTRIES) {
    const declared = [...exportsOf(RELEASED, `${folder}/index.d.ts`)].filter(([, { isValue }]) => isValue);
    assert.equal(
      declared.map(([name]) => name).sort(),
      Object.keys(await BASELINE.import<object>(entry)).sort(),
      entry,
    );
  }
});

test("a new required field or method and a wider field are breaks, and a class may gain members", async () => {
  const found = await brokenValues(
    TODAY,
    edited(TODAY, (text) =>
      text
        .replace(/export interface KvPair\b.*\{/, "$& readonly added: number;")
        .replace(/export interface KvCodec\b.*\{/, "$& added(): void;")
        .replace(/(export interface KvLeaseState\b.*?readonly ttlMs: number)/s, "$1 | string")
        .replace(/export interface KvLockOptions\b.*\{/, "$& readonly added?: number;")
        .replace(/export declare class XdrWriter\b.*\{/, "$& added(): void;"),
    ),
    FOLDERS,
  );
  const uses = found.map((complaint) => complaint.split(":")[0]);
  for (const use of ["build_KvPair", "build_KvCodec", "read_KvLeaseState"])
    assert.ok(uses.includes(use), use);
  for (const use of ["build_KvLockOptions", "read_KvLockOptions", "build_Codec", "read_Codec"])
    assert.not(uses.includes(use), use);
});

test("a function, class or constant that cannot stand for the earlier one is noticed", async () => {
  const breaks: readonly [...Replacement, noticed: string][] = [
    [/put\(key: KvBytes,/, "put(key: string,", "value_KvClient"],
    [/get connected\(\): boolean;/, "", "value_RpcClient"],
    [/export interface KvClientOptions \{/, "$& readonly secret: string;", "new_KvClient"],
    [/readonly ifRevision\?: number \| undefined;/, "", "keys_KvWriteOptions"],
    [/readonly replicas: number;/, "readonly replicas: string;", "read_KvReplicasOk"],
    [/stringCodec\(limit\?: number\)/, "stringCodec(limit: number)", "value_stringCodec"],
    [/^export \{ unixTransport \}.*$/m, "", "value_unixTransport"],
    [/readonly KV_BUSY: 6;/, "", "value_KvStatus"],
    [/ \| "XDR_TRAILING"/, "", "code_XdrErrorCode"],
  ];
  const found = await brokenUses(TODAY, todayWith(breaks));
  for (const [, , noticed] of breaks)
    assert.ok(
      found.some((one) => one.startsWith(`${noticed}:`)),
      `${noticed}: ${found.join("\n")}`,
    );
});

test("more options, more of a result and more codes do not affect the callers of functions", async () => {
  const additions: readonly Replacement[] = [
    [/readonly ifRevision\?: number \| undefined;/, "$& readonly lease?: number;"],
    [/readonly replicas: number;/, "$& readonly learners: number;"],
    [/readonly KV_BUSY: 6;/, "$& readonly KV_COMPACTED: 13;"],
    [/ \| "XDR_TRAILING"/, '$& | "XDR_NEW"'],
    [/stringCodec\(limit\?: number\)/, "stringCodec(limit?: number, text?: string)"],
  ];
  assert.equal(await brokenSignatures(TODAY, todayWith(additions), FOLDERS), []);
});

test.run();

import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  type RestoreAction,
  restoreActionFor,
  type WritePolicy,
} from "../../../src/kv/bulk/checks/write-rules.ts";
import type { KvEntry } from "../../../src/kv/client/keys/entries.ts";

function entry(modRevision: number, fields: Partial<KvEntry> = {}): KvEntry {
  return { key: Buffer.from("k"), value: Buffer.from("v"), size: 1, modRevision, ...fields } as KvEntry;
}

const OTHER = { value: Buffer.from("w") };
const UNKNOWN = { isExpiryUnknown: true } as const;
const LEASED = { lease: {} } as Partial<KvEntry>;
const NUMBERED = { ...UNKNOWN, key: Buffer.from("k/0000000000000001") };

/** A key's versions, and the actions without and with the option. */
const CASES: [keyof WritePolicy, KvEntry | undefined, KvEntry | undefined, RestoreAction, RestoreAction][] = [
  ["rewritesEqualValues", entry(1), entry(2), "keep", "restore"],
  ["replacesUnknown", entry(1), entry(2, { ...OTHER, ...UNKNOWN }), "unknownExpiry", "restore"],
  ["replacesUnknown", undefined, entry(2, UNKNOWN), "unknownExpiry", "delete"],
  ["replacesExpiring", entry(1), entry(2, LEASED), "wouldOverwriteLease", "restore"],
  ["replacesExpiring", undefined, entry(2, LEASED), "wouldDeleteLease", "delete"],
  [
    "replacesExpiring",
    entry(1),
    entry(2, { ...LEASED, isLock: true }),
    "wouldOverwriteLock",
    "wouldOverwriteLock",
  ],
  ["writesUnknown", entry(1, UNKNOWN), undefined, "unknownExpiry", "restore"],
  ["writesUnknown", entry(1, NUMBERED), undefined, "possibleLock", "possibleLock"],
  ["writesPossibleLocks", entry(1, NUMBERED), undefined, "possibleLock", "restore"],
];

for (const [option, past, current, without, withOption] of CASES)
  test(`${option} turns ${without} into ${withOption}`, () => {
    const actions = [{}, { [option]: true }].map((policy) => restoreActionFor({ past, current }, policy));
    assert.equal(actions, [without, withOption]);
  });

test.run();

/** Messages that must never be reworded. `src/kv/protocol/frozen-texts.ts` explains why. */

import { readFileSync } from "node:fs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvStatus } from "../../../src/kv/gen/kv.ts";
import {
  ETCD_DENIED,
  HISTORY_COMPACTED,
  HOLD_MARK,
  LOCK_HELD,
  NOT_A_WHOLE_NUMBER,
  NOT_FORMED,
  OTHER_CALL,
} from "../../../src/kv/protocol/frozen-texts.ts";
import { statusText } from "../../../src/kv/protocol/refusal.ts";

test("the texts that released programs match on are unchanged", () => {
  assert.is(HISTORY_COMPACTED, "history was compacted");
  assert.ok(statusText(KvStatus.KV_COMPACTED).startsWith(HISTORY_COMPACTED));
  assert.is(ETCD_DENIED, "etcd denied permission to the gateway's user");
  assert.is(LOCK_HELD, "somebody else holds the lock");
  assert.is(HOLD_MARK, " with --compatible-with=");
  assert.is(NOT_A_WHOLE_NUMBER, "not a whole number");
  assert.is(NOT_FORMED, "the cluster is not formed yet: the servers have not all found each other");
  assert.is(
    OTHER_CALL,
    "the session has used this sequence for another call: each new call needs the next sequence",
  );
});

/** The messages that sessions store, by source file. An ellipsis stands for an interpolated value. */
const STORED_MESSAGES: Readonly<Record<string, readonly string[]>> = {
  "protocol/model/access.ts": [
    "nobody could change rights any more: grant admin to a user or group first, or with the same call",
    "there are too many rights: give them to groups, and to longer spans",
  ],
  "protocol/model/checks.ts": [
    "the values that are compared have more than … bytes: compare revisions",
    "…: what changed since revision … is not known any more; read the keys again",
    "there are more than … keys to look at, and as many changes since revision …",
  ],
  "protocol/model/decimal.ts": ["the value of … is …", "the sum for … has more than 53 bits"],
  "protocol/model/draft.ts": [
    "there is a key already that ends with the number …: take another beginning",
    "a key that it has put with a number is deleted again in the same transaction",
    "the keys and values that it changes have … bytes; there may be …",
    "a transaction changes … keys at most; use several",
  ],
  "protocol/model/locks.ts": [
    "the place in the queue is lost: it was not renewed in time, or its key was deleted",
    "the lock is in use with a limit of …, but this request has a limit of …; use the same limit",
    "data keys have all the names that were tried for the lock's entry; use another name for the lock",
  ],
  "protocol/model/operations.ts": [
    "an operation has no kind",
    "there are more than … keys to delete: ask for that many at a time",
    "the values that are read have more than … bytes: read some of them by themselves",
  ],
  "native/state/lease-writes.ts": [
    "there are … leases already; try again when some have ended",
    "… keys would be deleted with these leases, and … can be at a time: revoke fewer",
  ],
  "native/state/new-bindings.ts": [
    "there is no lease …, or it has ended",
    "a lease has … keys at most, since they are deleted at once; take another one for the rest",
  ],
  "native/state/shared-queue-range.ts": [
    "… is not a place in a queue: a lock needs all keys that begin with …, so take another name for it",
  ],
};

for (const [file, messages] of Object.entries(STORED_MESSAGES)) {
  test(`the messages of ${file} that are replicated state are unchanged`, () => {
    const source = readFileSync(new URL(`../../../src/kv/${file}`, import.meta.url), "utf8");
    const normalized = source.replace(/\$\{[^}]*\}/g, "…").replaceAll("`", '"');
    for (const message of messages) assert.ok(normalized.includes(`"${message}"`), `reworded: ${message}`);
  });
}

test.run();

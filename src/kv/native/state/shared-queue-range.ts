/**
 * The refusals that a cluster below `OWN_QUEUE_LEVEL` needs, because there every key in the range of a lock's queue
 * counts as a part of that queue.
 */
import { KvOpKind, KvStatus, type KvTxnArgs } from "../../gen/kv.ts";
import type { Problem } from "../../protocol/arguments.ts";
import { MIXED_LIMITS_LEVEL } from "../../protocol/feature-level.ts";
import { isPlaceOf, type LockArgs, looksLikePlace, placeBytesOf, queueOf } from "../../protocol/lease.ts";
import { toLatin1 } from "../../protocol/model/latin1.ts";
import { otherLimit } from "../../protocol/model/locks.ts";
import { refusal } from "../../protocol/refusal.ts";
import { firstKeys, limitAt, type Queues } from "./lock-queue.ts";

const SLASH = 0x2f;

/** Returns the refusal of a lock request if the first key of the queue's range is in its way. */
export function refusalByFirstKey(state: Queues, { name, limit = 1 }: LockArgs): Problem | undefined {
  const queue = queueOf(name);
  const [first] = firstKeys(state.store, queue, 1);
  if (first === undefined) return undefined;
  const firstLimit = isPlaceOf(name, first) ? limitAt(state, first) : undefined;
  if (firstLimit === undefined) return refusal(KvStatus.KV_INVALID, notAPlaceMessage(queue.start, first));
  return state.featureLevel < MIXED_LIMITS_LEVEL ? otherLimit(firstLimit, limit) : undefined;
}

function notAPlaceMessage(queue: Uint8Array, key: Uint8Array): string {
  // Sessions store this message, so it must never be reworded (see `frozen-texts.ts`).
  return `${shown(key)} is not a place in a queue: a lock needs all keys that begin with ${shown(queue)}, so take another name for it`;
}

/** Returns a refusal if a transaction would put numbered keys into the queue of a lock that is in use. */
export function numberedAmongPlaces(state: Queues, { branches }: KvTxnArgs): Problem | undefined {
  const names = new Map<string, Uint8Array>();
  for (const { ops } of branches)
    for (const { kind, key } of ops)
      if (kind === KvOpKind.KV_OP_PUT_NUMBERED && key.at(-1) === SLASH)
        names.set(toLatin1(key), key.subarray(0, -1));
  const held = names.values().find((name) => isInUse(state, name));
  if (held === undefined) return undefined;
  return refusal(
    KvStatus.KV_INVALID,
    `the numbered keys would collide with the queue of the lock ${shown(held)}; use another name for the queue or the lock`,
  );
}

/** Returns a refusal if the entries of the requested lock would lie in the queue of another lock that is in use. */
export function lockAmongPlaces(state: Queues, { name }: LockArgs): Problem | undefined {
  for (let at = name.indexOf(SLASH, 1); at !== -1; at = name.indexOf(SLASH, at + 1)) {
    const outer = name.subarray(0, at);
    const end = placeBytesOf(outer);
    if (end <= name.length && looksLikePlace(name.subarray(0, end)) && isInUse(state, outer))
      return refusal(
        KvStatus.KV_INVALID,
        `this lock's name begins like an entry of the lock ${shown(outer)}, and would block its queue; use another name`,
      );
  }
  return undefined;
}

function isInUse(state: Queues, name: Uint8Array): boolean {
  const [first] = firstKeys(state.store, queueOf(name), 1);
  return first !== undefined && isPlaceOf(name, first) && limitAt(state, first) !== undefined;
}

function shown(bytes: Uint8Array): string {
  return JSON.stringify(Buffer.from(bytes.subarray(0, 100)).toString());
}

import type { RangeRequest } from "../gen/etcd.ts";
import {
  KV_LOCK,
  type KvLockArgs,
  type KvLockResult,
  type KvPair,
  KvStatus,
  kvLockResultCodec,
} from "../gen/kv.ts";
import { lockOf, placeOf, queueOf } from "../lease.ts";
import { PLACE_LOST, patienceOf, refusalOfPlace } from "../model/locks.ts";
import { refusal } from "../refusal.ts";
import { requireRights } from "./access.ts";
import { type EtcdAnswers, okWith } from "./answer.ts";
import { Counters } from "./counters.ts";
import { EtcdError } from "./errors.ts";
import { type EtcdCall, within } from "./etcd-call.ts";
import { counterKey, NO_KEY, requireOrdinary } from "./keys.ts";
import { keepAlive } from "./leases.ts";
import { isOwnLease } from "./own-leases.ts";
import { pairsIn } from "./pair.ts";
import { WATCH } from "./protocol.ts";
import { type EtcdParts, EtcdReader } from "./reader.ts";
import type { Waits } from "./waits.ts";
import { type EtcdWrite, WriteOnce, type WriterParts } from "./writer.ts";

/** Locks, as in Sundial's own store: a queue of keys, each bound to a lease of its own. */
export function lockAnswers(parts: WriterParts, waits: Waits): EtcdAnswers<"lock" | "lockWait"> {
  return {
    lock: (args, call, context) =>
      new WriteOnce(parts, args, call, context, placeFor(parts, call, args)).run(),
    async lockWait(args, call, context) {
      const { version } = parts.rights.access;
      const before = await keep(parts, call, args.place, version);
      if (!("ok" in before) || before.ok.held || args.waitMs === 0) return before;
      context.reservation?.executed();
      const { behind, validMs } = before.ok;
      const waitMs = patienceOf(args, validMs);
      const wait = (signal: AbortSignal): Promise<void> => endOf(parts, behind, signal);
      await call.aside(() => waits.run(context, (gone) => within(parts.etcd.clock, waitMs, wait, gone)));
      const reader = new EtcdReader(parts, call);
      const now = await standing(reader, args.place, validMs);
      requireRights(parts, version);
      return now.result;
    },
  };
}

function placeFor(
  parts: WriterParts,
  call: EtcdCall,
  { name, value, ttlMs, onlyIfFree }: KvLockArgs,
): EtcdWrite<KvLockResult> {
  const queue = queueOf(name);
  requireOrdinary(queue.start);
  const { version } = parts.rights.access;
  const counter = counterKey(name);
  let lease: string | undefined;
  return {
    proc: KV_LOCK.proc,
    codec: kvLockResultCodec,
    contended: [counter],
    async plan(reader) {
      const counters = await Counters.read(reader, [counter]);
      const [first] = (await reader.page(queue, { limit: 1, keysOnly: true })).pairs;
      const head = first && { key: first.key, isPlace: isOwnLease(first.lease, "place") };
      const refused = refusalOfPlace({ name, onlyIfFree }, head);
      if (refused !== undefined) return refused;
      lease ??= await parts.leases.grant(call, "place", ttlMs);
      const place = placeOf(name, counters.last + 1);
      return {
        // Each new place moves the counter, so places are created in the order of their keys.
        compares: counters.compares,
        ops: [{ range: placeBefore(place) }, { put: { key: place, value, lease } }, ...counters.advance(1)],
        notes: { number: counters.last },
        result: (revision, [before]) => placed(place, revision, pairsIn(before)[0], ttlMs, revision),
      };
    },
    again: (_reader, _revision, { number }) => keep(parts, call, placeOf(name, number + 1), version),
  };
}

function placeBefore(place: Uint8Array): RangeRequest {
  return {
    key: queueOf(lockOf(place)).start,
    rangeEnd: place,
    sortOrder: "DESCEND",
    limit: 1,
    keysOnly: true,
  };
}

function placed(
  place: Uint8Array,
  ticket: number,
  before: KvPair | undefined,
  validMs: number,
  revision: number,
): KvLockResult {
  return okWith({
    place,
    ticket,
    held: before === undefined,
    validMs,
    behind: before?.key ?? NO_KEY,
    revision,
  });
}

const LOST: KvLockResult = refusal(KvStatus.KV_GONE, PLACE_LOST);

async function standing(
  reader: EtcdReader,
  place: Uint8Array,
  validMs: number,
): Promise<{ result: KvLockResult; lease: string }> {
  const [own, before] = (await reader.read([{ key: place, keysOnly: true }, placeBefore(place)])).map(
    (response) => pairsIn(response)[0],
  );
  if (own === undefined || !isOwnLease(own.lease, "place")) return { result: LOST, lease: "0" };
  return { result: placed(place, own.createRevision, before, validMs, reader.revision), lease: own.lease };
}

/** Renews a place, and says where it stands. */
async function keep(
  parts: EtcdParts,
  call: EtcdCall,
  place: Uint8Array,
  rightsVersion: number,
): Promise<KvLockResult> {
  const { result, lease } = await standing(new EtcdReader(parts, call), place, 0);
  requireRights(parts, rightsVersion);
  if (!("ok" in result)) return result;
  const [validMs = 0] = await keepAlive(parts.etcd, call, [lease]);
  return validMs === 0 ? LOST : okWith({ ...result.ok, validMs });
}

/** Resolves when the key may be gone. A failure ends the wait too: the read that follows reports what is wrong. */
async function endOf(parts: EtcdParts, key: Uint8Array, signal: AbortSignal): Promise<void> {
  const { etcd } = parts;
  const watching = etcd.persist(etcd.newCall(0), "repeatable", async (endpoint, envelope) => {
    // A watch from a past revision waits up to 100 ms for etcd to catch it up; a read after the start does not.
    for await (const { created, canceled, events } of endpoint.stream(
      WATCH,
      [{ create: { key } }],
      envelope,
      signal,
    )) {
      if (canceled || events.length > 0) return;
      if (created && (await new EtcdReader(parts, etcd.newCall()).head(key)) === undefined) return;
    }
  });
  await watching.catch((error: unknown) => {
    if (!(error instanceof EtcdError)) throw error;
  });
}

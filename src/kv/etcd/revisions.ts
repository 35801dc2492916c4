import { EventType, type WatchResponse__Output } from "../gen/etcd.ts";
import { KvEventKind } from "../gen/kv.ts";
import type { Random } from "../platform/ports.ts";
import type { ChangeMemory } from "./change-memory.ts";
import type { Envelope, EtcdConnection } from "./connection.ts";
import { etcdErrorOf, watchCompactedAt } from "./errors.ts";
import { ACCESS_KEY, isReserved, uniqueRangeOfAllKeys } from "./keys.ts";
import { FEED_KEPT_BYTES } from "./policy.ts";
import { RANGE, WATCH } from "./protocol.ts";
import type { EtcdParts } from "./reader.ts";
import { type EtcdRevision, memoryOf, ownedPair, RevisionCollector } from "./revision-collector.ts";

const TOKEN_CHECK_TIMEOUT_MS = 2_000;

export interface WatchParts extends EtcdParts {
  readonly random: Random;
  /** The memory for changes. Without it, only the fixed limits apply. */
  readonly changeMemory?: ChangeMemory;
}

export interface RevisionsQuery {
  /** The stream starts after this revision. */
  readonly after: number;
  readonly withPrevious: boolean;
  readonly signal: AbortSignal;
}

/**
 * Yields all of etcd's revisions after `query.after`, in order and in batches. An empty batch shows that etcd is sending.
 *
 * It watches all keys, so that the gateway knows which revision it has reached. A watch of fewer keys is silent whether
 * or not it has caught up, and in etcd 3.4 a progress notification can overtake events.
 * @throws EtcdError
 */
export async function* revisionsFrom(
  connection: EtcdConnection,
  envelope: Envelope,
  parts: WatchParts,
  query: RevisionsQuery,
): AsyncGenerator<EtcdRevision[], void> {
  const { rights, changeMemory } = parts;
  const { epoch } = rights;
  const { timeline } = parts.etcd.pin;
  const before = timeline.progress;
  const revisions: RevisionCollector[] = [];
  let countedBytes = 0;
  const count = (bytes: number): void => {
    changeMemory?.addArriving(bytes - countedBytes);
    countedBytes = bytes;
  };
  try {
    for await (const { events, fragment } of watchAll(connection, envelope, parts, query)) {
      const hasRoom = countedBytes === 0 || changeMemory?.isOverdrawn !== true;
      for (const { type, kv, prevKv } of events) {
        const pair = ownedPair(kv);
        const revision = pair.modRevision;
        if (revision <= query.after) continue;
        if (revisions.at(-1)?.revision !== revision) revisions.push(new RevisionCollector(revision));
        const kind = type === EventType.PUT ? KvEventKind.KV_EVENT_PUT : KvEventKind.KV_EVENT_DELETE;
        if (!isReserved(pair.key)) revisions.at(-1)!.add(kind, pair, prevKv, hasRoom);
        else if (ACCESS_KEY.equals(pair.key))
          rights.watched(type === EventType.PUT ? pair : undefined, revision, epoch);
      }
      // A batch is a whole message if the memory allows, so that many watchers can share a catch-up watch.
      let batch: EtcdRevision[] = [];
      if (!fragment) batch = revisions.splice(0);
      else if (!hasRoom || memoryOf(revisions) > (changeMemory?.feedLimitBytes ?? FEED_KEPT_BYTES))
        batch = revisions.splice(0, revisions.length - 1);
      count(memoryOf(revisions));
      if (batch.length > 0) timeline.advance(before, batch.at(-1)!.revision);
      yield batch;
    }
  } finally {
    count(0);
  }
}

/** Yields the responses of a watch of all keys, and throws if etcd cancels it. */
async function* watchAll(
  connection: EtcdConnection,
  envelope: Envelope,
  { random }: WatchParts,
  { after, withPrevious, signal }: RevisionsQuery,
): AsyncGenerator<WatchResponse__Output, void> {
  // Start one revision early: etcd lets a watch start at the compacted revision, whose deletions it may have lost.
  const create = { ...uniqueRangeOfAllKeys(random), startRevision: Math.max(1, after), prevKv: withPrevious };
  for await (const response of connection.stream(WATCH, [{ create }], envelope, signal)) {
    if (response.compactRevision !== "0") throw watchCompactedAt(Number(response.compactRevision));
    if (response.canceled) {
      const error = etcdErrorOf(connection.url, response.cancelReason);
      // Test the auth token with a read, which throws TOKEN_OLD if it has expired. On a watch, older versions of etcd
      // report an expired token as a plain denial.
      if (error.code === "DENIED")
        await connection.ask(RANGE, { key: ACCESS_KEY, countOnly: true }, envelope, TOKEN_CHECK_TIMEOUT_MS);
      throw error;
    }
    yield response;
  }
}

import { EventType } from "../gen/etcd.ts";
import { type KvEvent, KvEventKind } from "../gen/kv.ts";
import type { Random } from "../platform/ports.ts";
import type { ChangeMemory } from "./change-memory.ts";
import type { Envelope, EtcdConnection } from "./connection.ts";
import { etcdErrorOf, hasCode, watchCompactedAt } from "./errors.ts";
import { ACCESS_KEY, isReserved, uniqueRangeOfAllKeys } from "./keys.ts";
import { type EtcdPair, pairOf } from "./pair.ts";
import { RANGE, WATCH } from "./protocol.ts";
import type { EtcdParts } from "./reader.ts";

/** An event whose pairs include their leases. */
export interface EtcdChange extends KvEvent {
  readonly pair: EtcdPair;
  readonly previous: EtcdPair | null;
}

const TOKEN_CHECK_TIMEOUT_MS = 2_000;
/** The key of a longer value gets a buffer of its own. */
const SHORT_VALUE_BYTES = 1_024;

export interface WatchParts extends EtcdParts {
  readonly random: Random;
  /** The memory for changes. Without it, only the fixed limits apply. */
  readonly changeMemory?: ChangeMemory;
}

/** All changes of one revision, without those of reserved keys. */
export interface EtcdRevision {
  readonly revision: number;
  readonly events: EtcdChange[];
}

export interface RevisionsQuery {
  /** The stream starts after this revision. */
  readonly after: number;
  readonly withPrevious: boolean;
  readonly signal: AbortSignal;
}

/**
 * Yields all of etcd's revisions after `query.after`, complete and in order, in batches.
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
  let { after } = query;
  const { timeline } = parts.etcd.pin;
  const before = timeline.progress;
  const { changeMemory } = parts;
  /** The sizes of the messages that have begun to arrive, and have not been decoded. */
  const arriving: number[] = [];
  const forget = (count: number): void => {
    for (const bytes of arriving.splice(0, count)) changeMemory?.addArriving(-bytes);
  };
  // Watch without etcd's `fragment` option first, because splitting a message of many small events
  // costs etcd minutes of CPU time.
  for (let fragment = false; !query.signal.aborted; fragment = !fragment) {
    const accepts = (bytes: number): boolean => {
      if (!fragment && changeMemory?.hasRoomFor(bytes) === false) return false;
      changeMemory?.addArriving(bytes);
      arriving.push(bytes);
      return true;
    };
    try {
      for await (const [revisions, isWhole] of watchAll(
        connection,
        { ...envelope, accepts },
        parts,
        { ...query, after },
        fragment,
      )) {
        forget(1);
        after = revisions.at(-1)?.revision ?? after;
        if (revisions.length > 0) timeline.advance(before, after);
        yield revisions;
        if (fragment && isWhole && revisions.length > 0) break;
      }
    } catch (error) {
      if (fragment || !hasCode(error, "RESPONSE_TOO_LARGE")) throw error;
    } finally {
      forget(arriving.length);
    }
  }
}

/** Yields the revisions that each response completes, and whether it was the end of a message. */
async function* watchAll(
  connection: EtcdConnection,
  envelope: Envelope,
  { rights, random }: WatchParts,
  { after, withPrevious, signal }: RevisionsQuery,
  fragment: boolean,
): AsyncGenerator<[EtcdRevision[], boolean], void> {
  // Start one revision early: etcd lets a watch start at the compacted revision, whose deletions it may have lost.
  const create = {
    ...uniqueRangeOfAllKeys(random),
    startRevision: Math.max(1, after),
    prevKv: withPrevious,
    fragment,
  };
  const revisions: EtcdRevision[] = [];
  const { epoch } = rights;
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
    for (const { type, kv, prevKv } of response.events) {
      const pair = owned(kv);
      const revision = pair.modRevision;
      if (revision <= after) continue;
      if (revisions.at(-1)?.revision !== revision) revisions.push({ revision, events: [] });
      const kind = type === EventType.PUT ? KvEventKind.KV_EVENT_PUT : KvEventKind.KV_EVENT_DELETE;
      if (!isReserved(pair.key))
        revisions.at(-1)!.events.push({ kind, pair, previous: prevKv.length === 0 ? null : owned(prevKv) });
      else if (ACCESS_KEY.equals(pair.key))
        rights.watched(type === EventType.PUT ? pair : undefined, revision, epoch);
    }
    yield [
      revisions.splice(0, response.fragment ? revisions.length - 1 : revisions.length),
      !response.fragment,
    ];
  }
}

/**
 * Decodes a copy of a KeyValue, because a view would keep the whole message in memory. The copy has its own memory: a
 * small Buffer would keep a whole slab of Node's pool for as long as the feed caches the change.
 */
function owned(keyValue: Uint8Array): EtcdPair {
  const pair = pairOf(new Uint8Array(keyValue));
  // A response without values must not keep a large value in memory through its key.
  return pair.value.length <= SHORT_VALUE_BYTES ? pair : { ...pair, key: new Uint8Array(pair.key) };
}

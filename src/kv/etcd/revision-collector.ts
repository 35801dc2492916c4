import { KV_EVENTS_MAX, type KvEvent, type KvEventKind } from "../gen/kv.ts";
import { RESULT_BYTES_MAX } from "../protocol/arguments.ts";
import { bytesOf } from "../protocol/model/pairs.ts";
import { type EtcdPair, pairOf } from "./pair.ts";

/** The memory overhead of an event, excluding its key and value. */
const EVENT_BYTES = 400;
/** The key of a longer value gets a buffer of its own. */
const SHORT_VALUE_BYTES = 1_024;
const NO_VALUE = new Uint8Array(0);

/** An event whose pairs include their leases. */
export interface EtcdChange extends KvEvent {
  readonly pair: EtcdPair;
  readonly previous: EtcdPair | null;
  /** The size of the previous value if it was left out, and otherwise 0. A watcher that wants it reads it from etcd. */
  readonly omittedBytes: number;
}

/** The lowest and the highest of some keys. */
export interface KeyBounds {
  first: Uint8Array;
  last: Uint8Array;
}

/** The changes of one revision, without those of reserved keys. */
export interface EtcdRevision {
  readonly revision: number;
  readonly events: readonly EtcdChange[];
  readonly memoryBytes: number;
  /** The bounds of the changes for which there was no memory. A watcher of a key within them cannot be served. */
  readonly dropped: Readonly<KeyBounds> | undefined;
}

/**
 * Collects a revision in bounded memory. etcd limits the size of its puts, but it can delete any number of keys with
 * values of any size. Beyond the size of a response, previous values are left out.
 */
export class RevisionCollector implements EtcdRevision {
  readonly revision: number;
  readonly events: EtcdChange[] = [];
  memoryBytes = 0;
  dropped: KeyBounds | undefined;

  constructor(revision: number) {
    this.revision = revision;
  }

  /**
   * @param prevKv  the encoded previous pair, which is empty if there is none
   * @param hasRoom  whether there is memory for more changes than one response can carry
   */
  add(kind: KvEventKind, pair: EtcdPair, prevKv: Uint8Array, hasRoom: boolean): void {
    const isLarge = this.memoryBytes > RESULT_BYTES_MAX;
    if (isLarge && !hasRoom && this.events.length >= KV_EVENTS_MAX) {
      this.drop(pair.key);
      return;
    }
    let previous: EtcdPair | null = null;
    let omittedBytes = 0;
    if (prevKv.length > 0 && isLarge) {
      const whole = pairOf(prevKv);
      previous = { ...whole, key: pair.key, value: NO_VALUE };
      omittedBytes = whole.value.length;
    } else if (prevKv.length > 0) {
      previous = ownedPair(prevKv);
    }
    this.events.push({ kind, pair, previous, omittedBytes });
    this.memoryBytes += EVENT_BYTES + bytesOf(pair) + bytesOf(previous);
  }

  private drop(key: Uint8Array): void {
    this.dropped ??= { first: key, last: key };
    if (Buffer.compare(key, this.dropped.first) < 0) this.dropped.first = key;
    if (Buffer.compare(key, this.dropped.last) > 0) this.dropped.last = key;
  }
}

/**
 * Decodes a copy of a KeyValue, because a view would keep the whole message in memory. The copy has its own memory: a
 * small Buffer would keep a whole slab of Node's pool for as long as the feed caches the change.
 */
export function ownedPair(keyValue: Uint8Array): EtcdPair {
  const pair = pairOf(new Uint8Array(keyValue));
  // A response without values must not keep a large value in memory through its key.
  return pair.value.length <= SHORT_VALUE_BYTES ? pair : { ...pair, key: new Uint8Array(pair.key) };
}

export function memoryOf(revisions: readonly EtcdRevision[]): number {
  return revisions.reduce((sum, { memoryBytes }) => sum + memoryBytes, 0);
}

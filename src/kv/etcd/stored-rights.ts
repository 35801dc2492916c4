import { encodeXdr, uint32Codec, XdrError, XdrReader } from "../../xdr/index.ts";
import type { RangeRequest, ResponseOp__Output } from "../gen/etcd.ts";
import { type KvPair, type KvRight, kvAccessOkCodec } from "../gen/kv.ts";
import { Access } from "../protocol/model/access.ts";
import { FOR_NOBODY } from "../protocol/model/first-rules.ts";
import { ACCESS_KEY, NO_KEY } from "./keys.ts";
import { pairsIn } from "./pair.ts";

/** A version that matches no real revision. It makes writes fail until the next read has fetched the permissions. */
const UNKNOWN_VERSION = 2 ** 52;

/**
 * The gateway's copy of the rights in etcd. Each read also asks whether they have changed, and each write is
 * conditional on their version, so a change holds at all gateways from its revision on.
 */
export class StoredRights {
  readonly access: Access = new Access();
  /** The latest revision at which the copy is known to be correct. Responses can arrive out of order. */
  private asOf = 0;
  /** Increases with each restore of etcd. Responses to the requests of an earlier epoch are ignored. */
  epoch = 0;
  private readonly currentPeriod: () => number;
  /** The value in etcd from which the copy was made. */
  private value: Buffer = Buffer.alloc(0);
  private periodOfLastFetch: number | undefined;

  /** @param currentPeriod  see `EtcdClient.period` */
  constructor(currentPeriod: () => number) {
    this.currentPeriod = currentPeriod;
  }

  /**
   * True if an undetected restore may have changed the permissions but not their version. The next read checks this.
   */
  get isDoubtful(): boolean {
    return this.access.version !== 0 && this.periodOfLastFetch !== this.currentPeriod();
  }

  /** Whether the permissions have been read since the gateway started, or since etcd was restored. */
  get isKnown(): boolean {
    return this.asOf !== 0;
  }

  /** The reads to add to a request. They return the stored permissions only if the cached copy may be outdated. */
  get questions(): RangeRequest[] {
    if (this.isDoubtful) return [{ key: ACCESS_KEY }];
    const { version } = this.access;
    const newer = { key: ACCESS_KEY, minModRevision: version + 1 };
    return version === 0 ? [newer] : [newer, { key: ACCESS_KEY, maxModRevision: version - 1 }];
  }

  /** Invalidates the copy after a restore of etcd, when the same version can stand for different permissions. */
  restored(): void {
    const { version, all: rights } = this.access;
    this.epoch += 1;
    this.asOf = 0;
    if (version !== 0)
      this.access.restore(encodeXdr(kvAccessOkCodec, { rightsVersion: UNKNOWN_VERSION, rights }));
  }

  /** Updates the copy from the responses to the reads in `questions`, which were sent in `epoch`. */
  answered(responses: readonly ResponseOp__Output[], revision: number, epoch: number): void {
    if (epoch !== this.epoch) return;
    const [pair] = responses.flatMap(pairsIn);
    if (pair !== undefined && revision >= this.asOf) this.periodOfLastFetch = this.currentPeriod();
    if (pair !== undefined || responses[0]!.range?.count === "0") this.learn(pair, revision);
    else this.asOf = Math.max(this.asOf, revision);
  }

  /**
   * Updates the copy from an event of a watch that started in `epoch`. Events are ignored until the first read, because
   * only a read shows whether an event is outdated.
   */
  watched(pair: KvPair | undefined, revision: number, epoch: number): void {
    if (epoch === this.epoch && this.asOf !== 0) this.learn(pair, revision);
  }

  /** Replaces the copy, unless it is newer. `pair` is undefined if no permissions are stored at `revision`. */
  private learn(pair: KvPair | undefined, revision: number): void {
    if (revision < this.asOf) return;
    this.asOf = revision;
    const rightsVersion = pair?.modRevision ?? 0;
    const value = pair?.value ?? NO_KEY;
    if (rightsVersion === this.access.version && this.value.equals(value)) return;
    this.value = Buffer.from(value);
    this.access.restore(encodeXdr(kvAccessOkCodec, { rightsVersion, rights: rightsIn(pair) }));
  }
}

/** Follows the stored permissions while users are named by URIs. The number is part of the format (`idl/gateway.x`). */
const URI_USERS_MARK = encodeXdr(uint32Codec, 14);

/** Returns the value that stores the permissions in etcd. */
export function storedForm(access: Access): Uint8Array {
  return access.hasUriUsers ? Buffer.concat([access.save(), URI_USERS_MARK]) : access.save();
}

/** Decodes the stored permissions. A value that cannot be decoded must not open the store, so it allows nothing. */
function rightsIn(pair: KvPair | undefined): readonly KvRight[] {
  if (pair === undefined) return [];
  try {
    const reader = new XdrReader(pair.value);
    const { rights } = kvAccessOkCodec.decode(reader);
    const isKnown = reader.remaining === 0 || Buffer.compare(reader.rest(), URI_USERS_MARK) === 0;
    return isKnown ? rights : [FOR_NOBODY];
  } catch (error) {
    if (error instanceof XdrError) return [FOR_NOBODY];
    throw error;
  }
}

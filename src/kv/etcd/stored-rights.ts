import { decodeXdr, encodeXdr, XdrError } from "../../xdr/index.ts";
import type { RangeRequest, ResponseOp__Output } from "../gen/etcd.ts";
import { KV_MAY_ADMINISTER, type KvPair, type KvRight, kvAccessOkCodec } from "../gen/kv.ts";
import { Access } from "../state/access.ts";
import { ACCESS_KEY, NO_KEY } from "./keys.ts";
import { pairsIn } from "./pair.ts";

/**
 * The gateway's copy of the rights in etcd. Each read also asks whether they have changed, and each write is
 * guarded by their version, so a change holds at all gateways from its revision on.
 */
export class StoredRights {
  readonly access: Access = new Access();
  /** The revision of the store for which the copy is known to be right. Answers overtake each other. */
  private asOf = 0;

  /** Brings the value only if it is newer than the copy. */
  get question(): RangeRequest {
    return { key: ACCESS_KEY, minModRevision: this.access.version + 1 };
  }

  /** Takes the answer to `question`. */
  answered(response: ResponseOp__Output, revision: number): void {
    const [pair] = pairsIn(response);
    if (pair !== undefined || response.range?.count === "0") this.learn(pair, revision);
  }

  /** @param pair  undefined: there are no rights at that revision */
  learn(pair: KvPair | undefined, revision: number): void {
    if (revision < this.asOf) return;
    this.asOf = revision;
    const rightsVersion = pair?.modRevision ?? 0;
    if (rightsVersion === this.access.version) return;
    this.access.restore(encodeXdr(kvAccessOkCodec, { rightsVersion, rights: rightsIn(pair) }));
  }

  /** etcd was restored from a backup: its revisions begin again. */
  startOver(): void {
    this.asOf = 0;
    this.learn(undefined, 0);
  }
}

/** Rights that cannot be read must not open the store to everybody. */
const FOR_NOBODY: KvRight = { who: "", denied: true, may: KV_MAY_ADMINISTER, start: NO_KEY, end: NO_KEY };

function rightsIn(pair: KvPair | undefined): readonly KvRight[] {
  try {
    return pair === undefined ? [] : decodeXdr(kvAccessOkCodec, pair.value).rights;
  } catch (error) {
    if (error instanceof XdrError) return [FOR_NOBODY];
    throw error;
  }
}

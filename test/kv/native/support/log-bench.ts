import { X509Certificate } from "node:crypto";
import { makeCertificate } from "../../../../src/cli/kv-client/certs/make-certificate.ts";
import { withRights } from "../../../../src/kv/front/rights-guard.ts";
import {
  KV_LOG,
  KvConsistency,
  type KvLogArgs,
  type KvLogRes,
  KvOpKind,
  KvStatus,
} from "../../../../src/kv/gen/kv.ts";
import { logAnswers } from "../../../../src/kv/native/handlers/revision-log.ts";
import { Searches } from "../../../../src/kv/native/handlers/searches.ts";
import { STAMP_LEVEL } from "../../../../src/kv/protocol/feature-level.ts";
import { handlersFrom, kvService } from "../../../../src/kv/protocol/handlers.ts";
import { Access } from "../../../../src/kv/protocol/model/access.ts";
import { encodeResult } from "../../../../src/oncrpc/late-result.ts";
import { decodeXdr } from "../../../../src/xdr/index.ts";
import { callContext } from "../../../support/call-context.ts";
import { LogOfWrites } from "../../../support/log-of-writes.ts";
import { readingContext } from "./defaults.ts";

const NONE = new Uint8Array(0);
const ZEROS = new Uint8Array(8);
const HEADER = { cluster: 1, server: 1, term: 1, revision: 0 };
const { certificate } = await makeCertificate({ kind: "client", user: "ann", groups: [] }, 1);
const ANN = callContext({
  tls: { protocol: "TLSv1.3", cipher: "", peerCertificate: new X509Certificate(certificate) },
});

/** A key, and its new value or null for a deletion. */
export type Write = readonly [key: string, value: string | null];

export function span(start: string, end: string): { start: Buffer; end: Buffer } {
  return { start: Buffer.from(start), end: Buffer.from(end) };
}

/** The handler of KV_LOG behind the permission check, on a real state machine. The user ann makes the calls. */
export class LogBench extends LogOfWrites {
  access: Access = new Access([]);
  keysPerTurn = 2_000;
  rangeBytes: number = 1 << 20;
  /** A search times out after this many turns of the event loop. */
  turnsMax: number = Number.POSITIVE_INFINITY;
  /** The number of turns that the last call took, after its first. */
  turns = 0;
  /** Runs between the turns of a search. */
  betweenTurns: () => void | Promise<void> = () => {};

  constructor() {
    super();
    this.machine.sections.featureLevel.raise(STAMP_LEVEL);
    this.clockMs = Date.UTC(2026, 11, 28);
  }

  /** Commits a transaction a millisecond after the previous one, and returns its revision. */
  write(writes: readonly Write[], user = "ann"): number {
    const ops = writes.map(([key, value]) => ({
      kind: value === null ? KvOpKind.KV_OP_DELETE : KvOpKind.KV_OP_PUT,
      key: Buffer.from(key),
      end: NONE,
      value: Buffer.from(value ?? ""),
      number: 0,
      lease: ZEROS,
    }));
    const before = this.machine.revision;
    this.clockMs += 1;
    this.apply("txn", { session: ZEROS, sequence: 0, branches: [{ checks: [], ops }] }, user);
    if (this.machine.revision !== before + writes.length) throw new Error("the transaction has failed");
    return this.machine.revision;
  }

  /** Removes the compacted history and its deleted keys from the disk and from the key index. */
  async reclaim(): Promise<void> {
    const { store, sections, appliedIndex, appliedTerm, logTimeMs } = this.machine;
    await store.checkpoint({ logId: 1, appliedIndex, appliedTerm, logTimeMs }, sections.takeChanges());
    while (store.reclaimer.isToBeCleaned) await store.reclaimer.clean();
    while (store.reclaimer.isToBePurged(store.revision)) await store.reclaimer.purge(store.revision);
  }

  /** Makes one call. Rejects with a `CallRefusal` if it is denied. */
  async call(args: Partial<KvLogArgs>): Promise<KvLogRes> {
    const turns: (() => void)[] = [];
    this.turns = 0;
    const pace = { keysPerTurn: this.keysPerTurn, nextTurn: (turn: () => void) => turns.push(turn) };
    const { log } = logAnswers(
      readingContext({
        machine: this.machine,
        limits: { valueBytes: 1 << 20, rangeBytes: this.rangeBytes },
        searches: new Searches(
          this.machine.store.cold,
          { nowMs: () => this.turns } as never,
          this.turnsMax,
          pace,
        ),
      }),
    );
    const rights = { access: this.access, catchUp: async () => true, header: HEADER };
    const service = withRights(kvService(handlersFrom(() => log as never)), () => rights);
    let isSettled = false;
    const reply = Promise.resolve(
      service.procedures.get(KV_LOG.proc)!.handler({ ...DEFAULTS, ...args }, ANN),
    );
    const settle = (): void => {
      isSettled = true;
    };
    reply.then(settle, settle);
    for (await microtasks(); !isSettled; await microtasks()) {
      await this.betweenTurns();
      this.turns += 1;
      turns.shift()!();
    }
    return decodeXdr(KV_LOG.result, encodeResult(KV_LOG.result, (await reply) as KvLogRes));
  }

  /** Makes one call, which must succeed. */
  async page(args: Partial<KvLogArgs>): Promise<Extract<KvLogRes["result"], { ok: unknown }>["ok"]> {
    const { result } = await this.call(args);
    if (result.status !== KvStatus.KV_OK) throw new Error(result.message);
    return result.ok;
  }
}

export const DEFAULTS: KvLogArgs = {
  spans: [span("", "")],
  flags: 0,
  limit: 0,
  revision: 0,
  after: 0,
  sinceMs: null,
  untilMs: null,
  user: "",
  consistency: KvConsistency.KV_LINEARIZABLE,
};

/** Resolves when the pending promise callbacks have run. */
function microtasks(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

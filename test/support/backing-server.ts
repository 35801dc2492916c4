import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { withRights } from "../../src/kv/front/rights-guard.ts";
import { KV_RANGE_MAX, type KvPair } from "../../src/kv/gen/kv.ts";
import { TICK_MS } from "../../src/kv/native/policy.ts";
import type { StateMachine } from "../../src/kv/native/state/state-machine.ts";
import type { AnyHandler } from "../../src/kv/protocol/handlers.ts";
import { callHandler, handlersFrom, type KvHandlers, kvService } from "../../src/kv/protocol/handlers.ts";
import { type ArgsOf, type KvName, PROCEDURES, type ResOf } from "../../src/kv/protocol/procedures.ts";
import type { CallContext } from "../../src/oncrpc/procedure.ts";
import { SimulatedCluster } from "./simulated/cluster.ts";
import { pairsFound } from "./store-calls.ts";

/** Every caller is the user `root`, because only a user can change permissions. */
const peerCertificate = new X509Certificate(readFileSync(new URL("root-user.crt", import.meta.url)));
const tls = { protocol: "TLSv1.3", cipher: "", peerCertificate };
/** A segment of the log must have room for the largest write. */
const OPTIONS = { servers: 1, isWitnessed: false, log: { segmentBytes: 2 << 20 } };

/**
 * The real server behind fake servers, on a simulated disk. It starts with the first call. Its clock runs only while a
 * call is pending, so a test need not stop it.
 */
export class BackingServer {
  private readonly cluster = new SimulatedCluster(OPTIONS);
  private readonly server = this.cluster.server(1);
  private handlers: Promise<KvHandlers> | undefined;
  private advancing = Promise.resolve();
  private pendingCalls = 0;
  private ticker: NodeJS.Timeout | undefined;

  get machine(): StateMachine {
    return this.server.machine;
  }

  get revision(): number {
    return this.server.isUp ? this.machine.revision : 0;
  }

  get sessionCount(): number {
    return this.server.isUp ? this.machine.sessions.size : 0;
  }

  get keyCount(): number {
    return this.server.isUp ? this.machine.store.keyCount : 0;
  }

  get(key: Uint8Array): KvPair | undefined {
    return this.server.isUp ? this.machine.store.get(key) : undefined;
  }

  range(start: Uint8Array, end: Uint8Array): readonly KvPair[] {
    const search = this.machine.store.search({ start, end, limit: KV_RANGE_MAX, revision: this.revision });
    search.advance(Number.POSITIVE_INFINITY);
    return pairsFound(search).pairs;
  }

  /** Writes directly to the store of the started server. */
  put({ key, value }: Pick<KvPair, "key" | "value">): void {
    this.machine.store.put(key, value);
  }

  /** Drops all sessions, as if they had expired. */
  forgetSessions(): void {
    const { sections } = this.machine;
    Object.assign(sections, { sessions: sections.successor().sessions });
  }

  start(): Promise<KvHandlers> {
    this.handlers ??= this.boot();
    return this.handlers;
  }

  async call<N extends KvName>(name: N, args: ArgsOf<N>, context: CallContext): Promise<ResOf<N>> {
    const caller = { peer: context.peer, onGone: context.onGone.bind(context), tls };
    const [handlers] = await Promise.all([this.start(), this.advancing]);
    const response = callHandler(handlers, name, args, caller);
    this.advance(0);
    if (this.pendingCalls++ === 0) this.ticker = setInterval(() => this.advance(TICK_MS), TICK_MS);
    return response.finally(() => {
      if (--this.pendingCalls === 0) clearInterval(this.ticker);
    });
  }

  private async boot(): Promise<KvHandlers> {
    const { cluster, server } = this;
    server.diskDelayMs = 0;
    server.logDisk.discardsWrites = true;
    await cluster.startServer(server);
    await cluster.converge();
    const { procedures } = withRights(kvService(server.node.kv), () => server.node);
    return handlersFrom((name) => procedures.get(PROCEDURES[name].call.proc)!.handler as AnyHandler);
  }

  /** Advances the clock before the next call. */
  advance(durationMs: number): void {
    this.advancing = this.advancing.then(() => this.cluster.advance(durationMs));
  }
}

import { KvStatus } from "../../../../src/kv/gen/kv.ts";
import { RESULT_BYTES_MAX } from "../../../../src/kv/protocol/arguments.ts";
import { type ArgsOf, type KvName, PROCEDURES, type ResOf } from "../../../../src/kv/protocol/procedures.ts";
import { RpcError } from "../../../../src/oncrpc/errors.ts";
import type { Procedure } from "../../../../src/oncrpc/procedure.ts";
import { encodeXdr } from "../../../../src/xdr/index.ts";
import type { SimulatedCluster } from "../../../support/simulated/cluster.ts";
import type { SimulatedLink } from "../../../support/simulated/link.ts";
import type { SimulatedHost } from "../../../support/simulated/network.ts";
import type { Dice } from "../dice.ts";
import type { Violations } from "../violations.ts";
import type { WorkBudget } from "../work-budget.ts";
import { CallDrawer, type Taste } from "./call-drawer.ts";
import type { Model } from "./model.ts";
import { IS_RIGHT } from "./model-reads.ts";

const TIMEOUT_MS = 3_000;
const LOOP_WRITES = 4;
const LOOP_TURNS = 6;
const FILL_TURNS = 2;
/** Clients choose these, so some look like the names of what is stored beside them. */
const SESSION_IDS = ["archive ", "level\0\0\0", "\xff".repeat(8), "\0\0\0\0\0\0\0\x01"];

export interface ExtremeParts {
  readonly cluster: SimulatedCluster;
  readonly model: Model;
  readonly taste: Taste;
  readonly violations: Violations;
  readonly budget: WorkBudget;
}

/** A client that keeps to the letter of `idl/kv.x`, and to nothing else. */
export class ExtremeClient {
  asked = 0;
  answered = 0;
  private readonly parts: ExtremeParts;
  private readonly dice: Dice;
  private readonly drawer: CallDrawer;
  private readonly host: SimulatedHost;
  private readonly links = new Map<string, SimulatedLink>();
  private session: Buffer;
  private sequence = 0;
  /** The latest that were carried out. */
  private writes: (readonly [KvName, unknown])[] = [];
  private lastWrite: readonly [KvName, unknown] | undefined;

  constructor(parts: ExtremeParts, number: number, dice: Dice) {
    this.parts = parts;
    this.dice = dice;
    this.drawer = new CallDrawer(dice, parts.taste, () => parts.model.states.at(-1)!);
    this.host = parts.cluster.network.host(`extreme${number}`);
    this.session = Buffer.from(SESSION_IDS[number % SESSION_IDS.length]!, "latin1");
  }

  /** A new call, the last write again, or the last few over and over as a program's loop would make them. */
  async operate(): Promise<void> {
    const { dice, drawer, lastWrite } = this;
    if (this.parts.budget.isSpent) return;
    if (lastWrite !== undefined && dice.oneIn(8)) {
      await this.call(lastWrite[0], lastWrite[1] as never);
      return;
    }
    if (dice.oneIn(this.parts.taste.amount("loops", [1_000, 20, 6], dice))) {
      const loop = this.writes.slice(-dice.between(1, LOOP_WRITES));
      for (let turns = dice.between(2, LOOP_TURNS); turns > 0; turns--)
        for (const [name, drawn] of loop) await this.send(name, drawer.more(name, drawn));
      return;
    }
    const name = drawer.name();
    const drawn = drawer.args(name);
    const status = await this.send(name, drawn);
    if (status !== KvStatus.KV_OK || PROCEDURES[name].route !== "log") return;
    this.writes = [...this.writes, [name, drawn] as const].slice(-LOOP_WRITES);
    // What has room for much is filled up.
    if (drawer.wasLong && this.parts.taste.amount("fills", [false, false, true], dice))
      for (let turns = FILL_TURNS; turns > 0; turns--) await this.send(name, drawer.more(name, drawn));
  }

  private async send(name: KvName, drawn: unknown): Promise<KvStatus | undefined> {
    // A loop that has begun could still send dozens of megabytes.
    if (this.parts.budget.isSpent) return undefined;
    const isInSession = PROCEDURES[name].again === "inSession";
    const args = isInSession ? { ...(drawn as object), ...this.nextInSession() } : drawn;
    if (isInSession) this.lastWrite = [name, args];
    const status = statusOf(await this.call(name, args as never));
    if (status === KvStatus.KV_SESSION_EXPIRED) this.sequence = 0;
    return status;
  }

  /** At any server, once. Resolves with undefined when there is no answer. */
  async call<N extends KvName>(name: N, args: ArgsOf<N>): Promise<ResOf<N> | undefined> {
    const { cluster, model, violations } = this.parts;
    const { address } = this.dice.pick(cluster.running.length > 0 ? cluster.running : cluster.servers);
    if (!this.links.has(address)) this.links.set(address, this.host.link(address));
    const procedure = PROCEDURES[name].call as Procedure<ArgsOf<N>, ResOf<N>>;
    this.asked += 1;
    try {
      const res = await this.links.get(address)!.call(procedure, args, { timeoutMs: TIMEOUT_MS });
      this.answered += 1;
      const { length } = encodeXdr(procedure.result, res);
      if (length > RESULT_BYTES_MAX)
        violations.add(`an answer to ${procedure.name} has ${length} bytes, more than a reply may`);
      if (IS_RIGHT[name]?.(model, args, res) === false)
        violations.add(`${address} answers ${procedure.name} otherwise than the model`);
      return res;
    } catch (error) {
      if (!(error instanceof RpcError)) violations.add(`a call of ${procedure.name} throws ${error}`);
      return undefined;
    }
  }

  /** The next sequence as a rule; or one that is used, none, or another session. */
  private nextInSession(): { session: Uint8Array; sequence: number } {
    const { dice } = this;
    const way = dice.weigh({ next: 30, same: 4, old: 1, none: 3, other: 2 });
    if (way === "none")
      return { session: Buffer.alloc(8), sequence: dice.pick([0, Number.MAX_SAFE_INTEGER]) };
    if (way === "other") {
      this.session = Buffer.from(Array.from({ length: 8 }, () => dice.between(0, 255)));
      this.sequence = 0;
    }
    if (way === "next" || this.sequence === 0) this.sequence += 1;
    return { session: this.session, sequence: this.sequence - Number(way === "old") };
  }
}

export function statusOf(res: unknown): KvStatus | undefined {
  return (res as { result?: { status: KvStatus } } | undefined)?.result?.status;
}

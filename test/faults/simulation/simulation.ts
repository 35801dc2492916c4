import type { Member } from "../../../src/kv/native/process/member.ts";
import type { OpenState } from "../../../src/kv/native/process/open-state.ts";
import { openStateMachine } from "../../../src/kv/native/state/open-state-machine.ts";
import type { StateMachine } from "../../../src/kv/native/state/state-machine.ts";
import { stopOnViolation } from "../../../src/kv/platform/invariant.ts";
import { FEATURE_LEVEL } from "../../../src/kv/protocol/feature-level.ts";
import { checkLinearizability } from "../../support/histories/check-linearizability.ts";
import { checkRevisions } from "../../support/histories/check-revisions.ts";
import { LeadershipWatch } from "../../support/leadership-watch.ts";
import { removalViolation } from "../../support/removal-rules.ts";
import { SimulatedCluster, TIMES } from "../../support/simulated/cluster.ts";
import { SimulatedHistory } from "../../support/simulated/history.ts";
import { CALM } from "../../support/simulated/network.ts";
import type { SimulatedServer } from "../../support/simulated/server.ts";
import { halfSeen, inNumbers } from "../../support/transaction-history.ts";
import { drawBurst, runColdBurst } from "./cold-burst.ts";
import { ConsensusWitness } from "./consensus-witness.ts";
import { addCostlyAssertions } from "./costly-assertions.ts";
import { Dice } from "./dice.ts";
import type { DiskPace } from "./disk-pace.ts";
import { ExtremeWorkload } from "./extremes/extreme-workload.ts";
import { ModelWitness } from "./extremes/model-witness.ts";
import { drawSqueeze, runSqueeze } from "./memory-squeeze.ts";
import { Operator } from "./operator.ts";
import { RareWatch } from "./rare-watch.ts";
import { ReserveCheck } from "./reserve-check.ts";
import { RuleWitness } from "./rule-witness.ts";
import type { SeedReport } from "./run-seed.ts";
import type { Scenario } from "./scenario.ts";
import { Sightings } from "./sightings.ts";
import { Storm } from "./storm.ts";
import type { Trace } from "./trace.ts";
import { Turnover } from "./turnover.ts";
import { Upgrade } from "./upgrade.ts";
import { Violation, Violations } from "./violations.ts";
import { WireWitness } from "./wire-witness.ts";
import { WorkBudget } from "./work-budget.ts";
import { Workload } from "./workload.ts";

/**
 * A healed cluster has a leader, and does what is asked of it, within so long. It mostly takes a second; but the answer to
 * a question for a piece of a snapshot may have been lost, and that is waited for for 20 s.
 */
const RECOVERY_MS = 40_000;
const RECOVERY_CHECKPOINT_MS = 5;
/** An operation may be tried many times before it is given up. */
const LAST_ANSWERS_MS = 60_000;

/**
 * One run: a cluster, its clients and everything that goes wrong, in two phases. While the storm lasts only safety is
 * promised; when it is over the cluster must come back to life, or, if too much was lost for that, refuse to serve.
 */
export class Simulation {
  private readonly scenario: Scenario;
  private readonly trace: Trace;
  private readonly budget: WorkBudget;
  private readonly cluster: SimulatedCluster;
  private readonly violations = new Violations();
  private readonly sightings = new Sightings();
  private readonly consensus: ConsensusWitness;
  private readonly operator: Operator;
  private readonly turnover: Turnover;
  private readonly pace: DiskPace;
  private readonly leadership: LeadershipWatch;
  private readonly model = new ModelWitness(this.violations);
  private readonly history = new SimulatedHistory(() => this.cluster.clock.nowMs);
  private workload: Workload | ExtremeWorkload | undefined;

  constructor(scenario: Scenario, trace: Trace) {
    const { seed, diskMs, checkpointMs } = scenario;
    this.pace = { diskMs, checkpointMs };
    const { pace } = this;
    this.scenario = scenario;
    this.trace = trace;
    this.budget = new WorkBudget(scenario.stormBudget);
    const onJoin = (server: SimulatedServer, node: Member, state: OpenState): void =>
      this.watch(server, node, state);
    this.cluster = new SimulatedCluster({ ...scenario.cluster, onJoin });
    const { cluster, violations, sightings } = this;
    stopOnViolation(({ message }) => violations.add(message));
    trace.nowMs = () => cluster.clock.nowMs;
    this.consensus = new ConsensusWitness(cluster.servers, violations, sightings);
    const { consensus } = this;
    cluster.network.observer = new WireWitness(cluster.servers, consensus, sightings, trace, this.budget);
    for (const server of cluster.servers) {
      server.diskDelayMs = pace.diskMs;
      server.checkpointDelayMs = pace.checkpointMs;
    }
    this.leadership = new LeadershipWatch(
      cluster,
      scenario.cluster.times?.electionTimeoutMs ?? TIMES.electionTimeoutMs,
    );
    const dice = new Dice(seed, "operator");
    this.operator = new Operator({ cluster, consensus, violations, sightings, dice });
    this.turnover = new Turnover({ cluster, consensus, violations, sightings, pace });
    cluster.clock.onStep = (order) => {
      trace.note("s", order);
      violations.requireNone();
      cluster.witness.requireHarmony();
      this.budget.countStep();
    };
  }

  /** @throws Error that says which promise was broken */
  async run(): Promise<void> {
    const { cluster, scenario, operator, turnover, consensus, sightings, trace, pace } = this;
    operator.isHasty = true;
    await cluster.until(() => cluster.running.length === cluster.servers.length, "all have started");
    operator.isHasty = false;
    const { history, model, violations, budget } = this;
    const workload = scenario.isExtreme
      ? new ExtremeWorkload(cluster, scenario, model, violations, budget)
      : new Workload({ cluster, scenario, sightings, history, model: model.model, violations });
    this.workload = workload;
    const scene = { cluster, operator, turnover, consensus, sightings, history, pace };
    const storm = new Storm(scene, scenario, trace);
    const upgrade = new Upgrade(cluster, operator, scenario);
    await cluster.clock.advance(scenario.stormMs, () => budget.isSpent);
    if (budget.isSpent) trace.say(() => "the storm ends early, because its work budget is spent");
    storm.end();
    upgrade.finish();
    await this.recover(workload);
    violations.requireNone();
    cluster.witness.requireHarmony();
    if (workload instanceof Workload) this.judgeHistories(workload);
    this.judgeServers();
    if (scenario.fillsDisks) await this.checkReserve();
    if (scenario.hasColdBurst) await runColdBurst(drawBurst(scenario.seed));
    if (scenario.hasSqueeze) await runSqueeze(drawSqueeze(scenario.seed));
  }

  /** The reserve promises nothing while the log is kept for a member that is lost. */
  private async checkReserve(): Promise<void> {
    const { cluster, operator, scenario, sightings, violations } = this;
    if (!operator.hasMajority || !operator.isComplete || !operator.isUndamaged) return;
    await new ReserveCheck(cluster, operator.inService, scenario, sightings).run();
    violations.requireNone();
    cluster.witness.requireHarmony();
  }

  figures(): Pick<SeedReport, "steps" | "operations" | "answered" | "rare"> {
    const { workload, history } = this;
    return {
      steps: this.cluster.clock.steps,
      ...(workload instanceof ExtremeWorkload
        ? workload.figures
        : { operations: history.size, answered: history.answered }),
      rare: this.sightings.all,
    };
  }

  private watch(server: SimulatedServer, node: Member, state: OpenState): void {
    const { raft } = server;
    this.consensus.watch(server, raft, state);
    this.leadership.begins(raft["state"].config.firstTerm);
    const transferLeadership = raft.transferLeadership.bind(raft);
    raft.transferLeadership = (to) => {
      this.leadership.handsOver(raft.term);
      return transferLeadership(to);
    };
    new RuleWitness(server.id, raft, this.consensus, this.violations);
    new RareWatch(server, node, state, this.sightings);
    const { machine } = state;
    addCostlyAssertions(machine);
    server.records.onRemoved = (items) => {
      const violation = removalViolation(server.records, items);
      if (violation !== undefined) this.violations.add(`server ${server.id}: ${violation}`);
    };
    this.watchCheckpoints(server, machine);
    this.model.watch(server.id, machine, () => this.operator.isWhole(server));
    server.onFinding = (message) => {
      if (this.operator.isUndamaged) this.violations.add(`server ${server.id} finds: ${message}`);
    };
    const apply = machine.apply.bind(machine);
    machine.apply = (run, index, mayWait) => {
      const outcome = apply(run, index, mayWait);
      this.trace.note("e", server.id, index, run.termAt(index), machine.store.hash);
      return outcome;
    };
  }

  /** Reopens the store after each checkpoint while the budget lasts, even if no server will start from it. */
  private watchCheckpoints(server: SimulatedServer, { store }: StateMachine): void {
    const { records } = server;
    const checkpoint = store.checkpoint.bind(store);
    store.checkpoint = (...args) => {
      const done = checkpoint(...args);
      const look = (): void => {
        if (this.operator.isWhole(server) && this.budget.takeReopening(records.recordBytes))
          this.cluster.witness.watch(server.id, openStateMachine(records, server.stateLimits));
      };
      done.then(look, () => {});
      return done;
    };
  }

  private async recover(workload: Workload | ExtremeWorkload): Promise<void> {
    const { cluster, operator, pace } = this;
    cluster.network.heal();
    cluster.network.weather = CALM;
    // A snapshot may have hundreds of pieces, each of them written by itself.
    pace.checkpointMs = RECOVERY_CHECKPOINT_MS;
    for (const server of cluster.servers) {
      server.resume();
      server.recoverDisk(pace.diskMs);
      server.checkpointDelayMs = pace.checkpointMs;
    }
    operator.isHasty = true;
    operator.removeReplaced();
    const hasLife = await this.findLife();
    await cluster.complete(workload.stop(), "all clients have their last answer", LAST_ANSWERS_MS);
    if (!hasLife || !(await this.converge())) return this.requireRefusal();
    const whole = (): SimulatedServer[] => operator.inService.filter((server) => operator.isWhole(server));
    if (workload instanceof ExtremeWorkload) await workload.settle(whole, () => !operator.hasMajority);
  }

  /** Returns false when too many servers are lost for good. */
  private async findLife(): Promise<boolean> {
    const { cluster, operator, history } = this;
    const client = cluster.client();
    client.history = history;
    let isWritten = false;
    const write = async (): Promise<void> => {
      for (let attempt = 1; operator.hasMajority && !isWritten; attempt++)
        isWritten = (await client.put("life", `sign ${attempt}`)).kind === "ok";
    };
    write().catch((error: Error) => this.violations.add(`the last write fails: ${error.message}`));
    await cluster.until(() => isWritten || !operator.hasMajority, "a write is committed", RECOVERY_MS);
    return operator.hasMajority;
  }

  /** All members come to the same state, and those that were removed hear of it. Returns false as `findLife`. */
  private async converge(): Promise<boolean> {
    const { cluster, operator, turnover } = this;
    const until = (isSo: () => boolean, what: string): Promise<void> =>
      cluster.until(() => isSo() || !operator.hasMajority, what, RECOVERY_MS);
    const isSame = (): boolean => {
      const last = cluster.leader?.raft.lastIndex;
      return operator.inService.every((server) => server.isUp && server.machine.appliedIndex === last);
    };
    await until(() => turnover.isOver, "all changes of the members are made");
    await until(() => operator.joining.length === 0, "who was added votes");
    const areLocksFree = (): boolean => cluster.leader !== undefined && isFree(cluster.leader.machine);
    if (!this.scenario.isExtreme) await until(areLocksFree, "all locks have ended");
    // A member that is lost for good may never have reported the level.
    const isUpgraded = (): boolean =>
      !operator.isComplete || cluster.leader?.machine.featureLevel === FEATURE_LEVEL;
    await until(isUpgraded, "the cluster has the latest feature level");
    await until(isSame, "all have applied all");
    await until(() => operator.unaware.length === 0, "who was removed has ended");
    return operator.hasMajority;
  }

  /** Without a majority nothing may be acknowledged, and nothing be read but the past. */
  private async requireRefusal(): Promise<void> {
    const { cluster, operator, sightings } = this;
    // Whether the last change of the members was made decides whether there is a majority.
    if (!operator.isBeyondRepair) return;
    const client = cluster.client();
    for (const { id: at } of cluster.running) {
      const write = await cluster.complete(client.put("life", "none", { at }), "the write is refused");
      const read = await cluster.complete(client.get("life", { at }), "the read is refused");
      if (write.kind === "ok" || read.kind === "ok")
        throw new Violation(`server ${at} serves without a majority`);
    }
    sightings.saw("a majority is lost for good, and the rest refuses to serve");
  }

  /** Those whose stores can be judged. */
  private get stores(): SimulatedServer[] {
    const { operator } = this;
    return operator.hasMajority
      ? operator.inService.filter((server) => server.isUp && operator.isWhole(server))
      : [];
  }

  private judgeHistories({ watchers, locks }: Workload): void {
    const { cluster, history, sightings, stores } = this;
    const { whole } = cluster.witness;
    const seen = [...history.events(), ...history.transactions.events(whole.read)];
    for (const problem of halfSeen(seen, whole)) throw new Violation(problem);
    const events = [...inNumbers(seen, whole), ...locks.events(whole.store)].sort((a, b) => a.call - b.call);
    for (const { sentence } of checkRevisions(events)) throw new Violation(sentence);
    const verdict = checkLinearizability(events);
    if (verdict.kind === "broken") throw new Violation(verdict.violations[0]!.sentence);
    if (stores.length === 0) return;
    for (const problem of history.problems(whole.read)) throw new Violation(problem);
    const wrong = locks.problemIn(whole.store);
    if (wrong !== undefined) throw new Violation(`of a lock, ${wrong}`);
    if (locks.taken > 0) sightings.saw("a lock is taken");
    if (locks.hasAvoidedData) sightings.saw("a lock entry avoids the name of a data key");
    for (const watcher of watchers) {
      const problem = watcher.problem(whole.store);
      if (problem !== undefined) throw new Violation(problem);
    }
    for (const { id, machine } of stores) {
      const { oldestRevision } = machine.store;
      if (whole.read.lastUpTo(oldestRevision) !== oldestRevision)
        throw new Violation(`server ${id} has compacted history up to ${oldestRevision}, in a transaction`);
      const revision = whole.differsFrom(machine.store);
      if (revision !== undefined)
        throw new Violation(
          `server ${id} shows something else in the end than there was at revision ${revision}`,
        );
    }
  }

  private judgeServers(): void {
    const { cluster, operator, stores, model, violations } = this;
    for (const { id, machine } of stores) {
      if (machine.store.hash !== stores[0]!.machine.store.hash)
        throw new Violation(`server ${id} has another store in the end`);
      model.compare(`server ${id} ends`, machine);
    }
    violations.requireNone();
    const errors = cluster.network.handlerErrors.map(String).filter((error) => !/stopping/.test(error));
    if (errors.length > 0 && operator.isUndamaged) throw new Violation(`a call fails: ${errors[0]}`);
  }
}

/** No lease is left, and no lock entry. */
function isFree({ leases, store }: StateMachine): boolean {
  return leases.size === 0 && store.lockEntries.size === 0;
}

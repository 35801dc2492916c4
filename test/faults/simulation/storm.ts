import type { SimulatedServer } from "../../support/simulated/server.ts";
import { Dice } from "./dice.ts";
import { DISK_STRIKES } from "./faults/disks.ts";
import { LEADER_STRIKES } from "./faults/leaders.ts";
import { MEMBER_STRIKES } from "./faults/members.ts";
import { MEMORY_STRIKES } from "./faults/memory.ts";
import type { FaultName } from "./faults/names.ts";
import { allowDuplicates, NETWORK_STRIKES } from "./faults/network.ts";
import { PROCESS_STRIKES } from "./faults/processes.ts";
import type { Scene, Strike } from "./faults/strike.ts";
import type { Scenario } from "./scenario.ts";
import type { Trace } from "./trace.ts";

const STRIKES: Readonly<Record<FaultName, Strike>> = {
  ...NETWORK_STRIKES,
  ...PROCESS_STRIKES,
  ...LEADER_STRIKES,
  ...DISK_STRIKES,
  ...MEMORY_STRIKES,
  ...MEMBER_STRIKES,
};

const FAULT_MIN_MS = 50;
const FAULT_MAX_MS = 2_000;

/** All faults of a run, each kind at its own pace and with dice of its own, until the storm is over. */
export class Storm {
  private readonly scene: Omit<Scene, "dice">;
  private readonly scenario: Scenario;
  private readonly trace: Trace;
  /** How what goes on now is put right. */
  private readonly ends = new Set<() => void>();
  private strikes = 0;
  private isOver = false;

  constructor(scene: Omit<Scene, "dice">, scenario: Scenario, trace: Trace) {
    this.scene = scene;
    this.scenario = scenario;
    this.trace = trace;
    allowDuplicates(scene.cluster);
    for (const name of scenario.faults) this.awaitNext(name, new Dice(scenario.seed, name));
  }

  /** Everything is put right that is not the operator's business. */
  end(): void {
    this.isOver = true;
    for (const end of this.ends) end();
    this.ends.clear();
  }

  private awaitNext(name: FaultName, dice: Dice): void {
    this.scene.cluster.clock.after(dice.untilNextMs(this.scenario.betweenMs), () => {
      if (this.isOver || this.strikes >= this.scenario.strikes) return;
      this.strike(name, dice);
      this.awaitNext(name, dice);
    });
  }

  private strike(name: FaultName, dice: Dice): void {
    const { cluster } = this.scene;
    const victim = this.victim(dice);
    if (victim === undefined) return;
    this.strikes += 1;
    this.trace.note("f", name.length, victim.id);
    this.trace.say(() => `${name} strikes server ${victim.id}`);
    const end = STRIKES[name](victim, { ...this.scene, dice });
    if (end === undefined) return;
    this.ends.add(end);
    cluster.clock.after(dice.fraction(FAULT_MIN_MS, FAULT_MAX_MS), () => {
      if (!this.ends.delete(end)) return;
      this.trace.say(() => `${name} is over`);
      end();
    });
  }

  /** Any server that runs; the leader more often than others, since more depends on it. */
  private victim(dice: Dice): SimulatedServer | undefined {
    const { leader, running } = this.scene.cluster;
    if (running.length === 0) return undefined;
    return leader !== undefined && dice.oneIn(3) ? leader : dice.pick(running);
  }
}

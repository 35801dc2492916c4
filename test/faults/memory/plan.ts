/** Turns a seed into a list of steps. The seed fixes what the run does, but not its timing. */
import { seededRandom } from "../../support/seeded-random.ts";
import type { StopSignal } from "./limited-server.ts";
import type { LoadName } from "./loads.ts";

/** A server, by its role at the start of the step. */
export type Role = "leader" | "follower" | "other follower" | "gateway";

export interface PlannedLoad {
  readonly name: LoadName;
  readonly clients: number;
  readonly role: Role;
}

export interface KeyFill {
  readonly mib: number;
  readonly keyBytes: number;
}

export type Step =
  | ({ readonly kind: "keys" } & KeyFill)
  | { readonly kind: "leases" | "sessions"; readonly count: number }
  | { readonly kind: "mix"; readonly loads: readonly PlannedLoad[]; readonly growth?: KeyFill }
  | { readonly kind: "stop"; readonly role: Role; readonly signal: StopSignal }
  | { readonly kind: "start" };

export interface Plan {
  readonly hasGateway: boolean;
  readonly steps: readonly Step[];
  /** Stops all servers after the steps. */
  readonly finalSignal: StopSignal;
}

/** More than a server in 512 MiB accepts. A server with more memory gets no more, and so does not refuse. */
const KEYS_MIB_MAX = 300;
/** The number of leases and sessions together. With the larger number, they leave the keys less than their own limit. */
const LEASES_AND_SESSIONS = [100_000, 100_000, 100_000, 100_000, 1_200_000];

const CLIENTS: Readonly<Record<LoadName, readonly [min: number, max: number]>> = {
  "idle connections": [600, 1_600],
  watchers: [600, 1_600],
  "large puts": [60, 300],
  "large gets": [200, 900],
  // Each holds some MiB of the kernel's socket memory, which the whole machine shares.
  "slow readers": [100, 250],
  "stalled uploads": [150, 400],
  "HTTP clients": [200, 600],
  backups: [1, 2],
};

class Dice {
  private readonly random: () => number;

  constructor(seed: number) {
    this.random = seededRandom(seed);
  }

  chance(probability: number): boolean {
    return this.random() < probability;
  }

  between(min: number, max: number): number {
    return min + Math.floor(this.random() * (max - min + 1));
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.between(0, items.length - 1)]!;
  }

  shuffle<Item>(items: readonly Item[]): Item[] {
    const rest = [...items];
    return items.map(() => rest.splice(this.between(0, rest.length - 1), 1)[0]!);
  }
}

export function planOf(seed: number): Plan {
  const dice = new Dice(seed);
  const signal = (): StopSignal => dice.pick(["SIGTERM", "SIGKILL"]);
  const stop = (...roles: Role[]): Step => ({ kind: "stop", role: dice.pick(roles), signal: signal() });
  const keyBytes = dice.between(1_000, 4_000);
  const firstMib = dice.between(120, 220);
  const growth = { keyBytes, mib: dice.chance(0.85) ? KEYS_MIB_MAX - firstMib : dice.between(5, 20) };
  const leaseShare = dice.between(0, 100) / 100;
  const total = dice.pick(LEASES_AND_SESSIONS);
  const fills = dice.shuffle<Step>([
    { kind: "keys", mib: firstMib, keyBytes },
    { kind: "leases", count: Math.round(leaseShare * total) },
    { kind: "sessions", count: Math.round((1 - leaseShare) * total) },
  ]);
  const held = loadOf(dice, dice.pick(["idle connections", "watchers"]), "follower");
  const [beforeGrowth, whenFull, withoutMember, afterRestart] = mixesOf(dice);
  const steps: Step[] = [
    ...(dice.chance(0.2) ? [stop("follower"), ...fills, { kind: "start" } as const] : fills),
    beforeGrowth!,
    { kind: "mix", loads: [held], growth },
    whenFull!,
    stop("leader", "follower"),
    withoutMember!,
    { kind: "start" },
    stop("leader", "follower", "gateway"),
    { kind: "start" },
    afterRestart!,
  ];
  return { hasGateway: true, steps, finalSignal: signal() };
}

/** Returns four steps with one to three loads each. Together they have every kind of load. */
function mixesOf(dice: Dice): Step[] {
  const names = dice.shuffle(Object.keys(CLIENTS) as LoadName[]);
  // A full store refuses large puts, so the first step often has them as well.
  const extra = dice.chance(0.5) ? "large puts" : dice.pick(names);
  const sizes = dice.shuffle(
    dice.pick([
      [2, 2, 2, 3],
      [1, 2, 3, 3],
    ]),
  );
  names.unshift(extra);
  return sizes.map((size) => {
    // Loads on the same server test the sum of its budgets, so most share one.
    const focus = dice.pick<Role>(["leader", "leader", "follower", "gateway"]);
    const roleOf = (): Role =>
      dice.chance(0.65) ? focus : dice.pick(["leader", "follower", "other follower", "gateway"]);
    return { kind: "mix", loads: names.splice(0, size).map((name) => loadOf(dice, name, roleOf())) };
  });
}

function loadOf(dice: Dice, name: LoadName, role: Role): PlannedLoad {
  // A gateway has no backups of its own.
  const actualRole = name === "backups" && role === "gateway" ? "leader" : role;
  return { name, clients: dice.between(...CLIENTS[name]), role: actualRole };
}

export function describeStep(step: Step): string {
  switch (step.kind) {
    case "keys":
      return `fill ${step.mib} MiB of ${step.keyBytes}-byte keys`;
    case "leases":
    case "sessions":
      return `fill ${step.count} ${step.kind}`;
    case "mix": {
      const loads = step.loads
        .map(({ name, clients, role }) => `${clients} ${name} on the ${role}`)
        .join(" + ");
      return step.growth === undefined ? loads : `${loads}, while the keys grow by ${step.growth.mib} MiB`;
    }
    case "stop":
      return `stop the ${step.role} with ${step.signal}`;
    case "start":
      return "start the stopped server";
  }
}

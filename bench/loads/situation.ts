/** Turns a seed into one ordinary situation. The seed fixes what the programs do, but not their timing. */
import { Dice } from "../../test/faults/simulation/dice.ts";

export type Language = "typescript" | "python" | "go";
/** What the tasks of one program do with the client that they share. `clients.ts` describes these operations. */
export const TASK_OPERATIONS = ["hot-put", "shared-put", "update"] as const;
export type Operation =
  "put" | "get" | "sleep" | "relay" | "meet" | "bulk" | (typeof TASK_OPERATIONS)[number];

/** Clients that all do the same. Each has a connection of its own, unless they are tasks that share a client. */
export interface Crowd {
  readonly clients: number;
  /** The number of calls that each client makes, one after another. For bulk commands, the number of directories. */
  readonly calls: number;
  readonly operation: Operation;
  readonly bytes: number;
  /** The speed of each client's link, or undefined for plain loopback. */
  readonly bytesPerSecond?: number;
  /** The round trip that the link adds, if any. */
  readonly roundTripMs?: number;
}

export interface MemoryLimit {
  readonly mib: number;
  /** Whether the limit is set on the parent of the server's cgroup. */
  readonly isOnParent: boolean;
}

interface Common {
  readonly seed: number;
  readonly memory: MemoryLimit | undefined;
  readonly hasTls: boolean;
  readonly idleClients: number;
  readonly crowds: readonly Crowd[];
}

export interface RpcSituation extends Common {
  readonly area: "rpc";
  /** The server's language. */
  readonly language: Language;
  readonly isConcurrent: boolean;
  /** The application's own data in the server's process. */
  readonly heapMib: number;
  readonly hasStockClients: boolean;
}

export type Preparation = "restart" | "backup" | "import" | "eviction" | "compaction" | "smaller history";

export interface StoreSituation extends Common {
  readonly area: "store";
  /** The clients' language. */
  readonly language: Language;
  readonly layout: "one server" | "three servers" | "gateway";
  readonly hasBalancer: boolean;
  readonly keysMib: number;
  /** The setting `history-size`, and how much history is written before the load. */
  readonly history: { readonly limitMib: number; readonly writtenMib: number } | undefined;
  /** The speed of the disk's reads, or undefined for the machine's own. */
  readonly diskBytesPerSecond: number | undefined;
  /** What happens just before the load, in this order. */
  readonly before: readonly Preparation[];
  /** What happens to one server when the load begins. */
  readonly trouble: { readonly role: "leader" | "follower"; readonly kind: "hangs" | "restarts" } | undefined;
}

export type Situation = RpcSituation | StoreSituation;

export const MIB: number = 2 ** 20;
const MB = 1_000_000;
/** Just below the default size of an RPC server's buffers. */
const RPC_BUFFERS_MIB = 240;
/** About what a server's runtime needs for itself. */
const RUNTIME_MIB = 60;
const LANGUAGES: Readonly<Record<Language, number>> = { typescript: 4, python: 3, go: 3 };

/** Even seeds are for RPC servers, and odd seeds for the store. Those that end with 9 run bulk commands. */
export function situationOf(seed: number): Situation {
  const dice = new Dice(seed, "situation");
  return seed % 2 === 0 ? rpcSituation(seed, dice) : storeSituation(seed, dice);
}

/** Returns an integer for which each order of magnitude is equally likely. */
function spread(dice: Dice, least: number, most: number): number {
  return Math.round(least * (Math.max(least, most) / least) ** dice.random());
}

/** Returns how much of a limit is used. Half of the results are just below the limit, where protections act. */
function fullness(dice: Dice): number {
  return dice.oneIn(2) ? dice.fraction(0.8, 1) : dice.fraction(0.05, 0.8);
}

function memoryLimit(dice: Dice, weightOfNone: number, smallMib: number): MemoryLimit | undefined {
  const kind = dice.weigh({ none: weightOfNone, usual: 3, small: 3, parent: 1 });
  if (kind === "none") return undefined;
  return { mib: kind === "small" ? smallMib : 512, isOnParent: kind === "parent" };
}

/** Returns how many calls each client makes, so that the crowd has a few seconds of work. */
function callsFor(clients: number, bytes: number, most: { calls: number; bytes: number }): number {
  const total = Math.min(most.calls, most.bytes / bytes);
  return Math.max(1, Math.floor(total / Math.max(clients, 4)));
}

function rpcSituation(seed: number, dice: Dice): RpcSituation {
  const language = dice.weigh(LANGUAGES);
  const memory = memoryLimit(dice, 5, dice.pick([256, 384, 512]));
  const hasTls = language === "typescript" && dice.oneIn(4);
  const isConcurrent = language !== "python" && dice.oneIn(2);
  // Go lets its heap grow to twice its data.
  const heapShare = dice.oneIn(3) ? fullness(dice) * (language === "go" ? 0.25 : 0.5) : 0;
  const heapMib = Math.round(heapShare * (memory?.mib ?? 512));
  const spareMib = (memory?.mib ?? Infinity) - heapMib - RUNTIME_MIB;
  const count = dice.pick([1, 1, 2]);
  const roomBytes = (Math.min(RPC_BUFFERS_MIB, spareMib / 2) * MIB) / count;
  return {
    area: "rpc",
    seed,
    language,
    memory,
    hasTls,
    isConcurrent,
    heapMib,
    hasStockClients: !hasTls && dice.oneIn(2),
    idleClients: dice.oneIn(3) ? spread(dice, 10, 1_000) : 0,
    crowds: Array.from({ length: count }, (_, at) => rpcCrowd(dice, roomBytes, isConcurrent && at === 0)),
  };
}

/** @param roomBytes  the most that the crowd's messages may hold in the server at once */
function rpcCrowd(dice: Dice, roomBytes: number, mayWaitForOthers: boolean): Crowd {
  const waits = Number(mayWaitForOthers);
  const kind = dice.weigh({ fast: 5, slow: 5, sleep: 1, relay: 2 * waits, meet: 4 * waits });
  const heldBytes = fullness(dice) * roomBytes;
  const clientsFor = (bytes: number): number => Math.max(1, Math.min(100, Math.floor(heldBytes / bytes)));
  if (kind === "slow") {
    const bytes = spread(dice, 2 * MB, Math.min(60 * MB, heldBytes));
    const bytesPerSecond = Math.round(bytes / dice.fraction(5, 8));
    return {
      clients: clientsFor(bytes),
      calls: 1,
      operation: dice.pick(["put", "get"]),
      bytes,
      bytesPerSecond,
    };
  }
  if (kind === "fast") {
    const sizes = [
      spread(dice, 20, 2_000),
      spread(dice, 64_000, MB),
      spread(dice, MB, Math.min(60 * MB, heldBytes)),
    ];
    const bytes = dice.pick(sizes);
    const clients = spread(dice, 1, clientsFor(bytes));
    const calls = callsFor(clients, bytes, { calls: 20_000, bytes: 1_000 * MB });
    return { clients, calls, operation: dice.pick(["put", "get"]), bytes };
  }
  const bytes = spread(dice, 500_000, 4 * MB);
  // A relayed call is in the server three times: as the call, and as the copies that it sends and receives.
  const clients = clientsFor(kind === "relay" ? 3 * bytes : bytes);
  return {
    clients,
    calls: callsFor(clients, bytes, { calls: 200, bytes: 400 * MB }),
    operation: kind,
    bytes,
  };
}

function storeSituation(seed: number, dice: Dice): StoreSituation {
  const language = dice.weigh(LANGUAGES);
  const layout = dice.weigh({ "one server": 4, "three servers": 5, gateway: 2 });
  const isNative = layout !== "gateway";
  const isCluster = layout === "three servers";
  const memory = memoryLimit(dice, 2, dice.between(isNative ? 160 : 256, 300));
  const memoryMib = memory?.mib ?? 512;
  // By default, the keys may use half of the memory. Filling that takes longer in a large server, so it is rarer there.
  const hasManyKeys = isNative && dice.random() < 150 / memoryMib;
  const limitMib = spread(dice, 32, 128);
  const isAged = isNative && dice.oneIn(3);
  const history = isAged ? { limitMib, writtenMib: Math.round(1.3 * fullness(dice) * limitMib) } : undefined;
  const isCold = isNative && dice.random() < (isAged ? 0.7 : 0.2);
  const before: Preparation[] = [];
  if (dice.oneIn(8)) before.push("import");
  if (isNative && dice.oneIn(8)) before.push("backup");
  if (dice.oneIn(isCold ? 1.5 : 5)) before.push("restart");
  if (isCold) before.push("eviction");
  if (dice.oneIn(isAged ? 1.5 : 8)) before.push(isAged && dice.oneIn(2) ? "smaller history" : "compaction");
  const kind = dice.weigh({ none: 6, hangs: isCluster ? 4 : 0, restarts: isCluster ? 2 : 1 });
  const role = isCluster ? dice.pick(["leader", "follower"] as const) : "leader";
  const count = dice.pick([1, 2, 2]);
  const mostClients = language === "python" ? 50 : 200;
  return {
    area: "store",
    seed,
    language,
    layout,
    memory,
    hasTls: dice.oneIn(2),
    hasBalancer: isCluster && dice.oneIn(2),
    keysMib: hasManyKeys ? Math.round(0.41 * fullness(dice) * memoryMib) : 0,
    history,
    diskBytesPerSecond: isCold ? spread(dice, 4, 125) * MB : undefined,
    before,
    trouble: kind === "none" ? undefined : { role, kind },
    idleClients: dice.oneIn(3) ? spread(dice, 10, 2 * mostClients) : 0,
    crowds:
      seed % 10 === 9
        ? [bulkCrowd(dice)]
        : [
            ...Array.from({ length: count }, () => storeCrowd(dice, (memoryMib * MIB) / 16, mostClients)),
            ...taskCrowds(new Dice(seed, "tasks"), isNative),
          ],
  };
}

function bulkCrowd(dice: Dice): Crowd {
  return {
    clients: 1,
    calls: spread(dice, 100, 3_000),
    operation: "bulk",
    bytes: spread(dice, 20, 2_000),
    roundTripMs: 30,
  };
}

/** In half of the situations, a program's tasks share one client, often at a distance from the servers. */
function taskCrowds(dice: Dice, isNative: boolean): Crowd[] {
  if (dice.oneIn(2)) return [];
  // Through a gateway, the puts of one key are known to take a round trip each.
  const operation = dice.pick(TASK_OPERATIONS.filter((one) => isNative || one !== "hot-put"));
  const crowd = { clients: spread(dice, 16, 64), operation, bytes: spread(dice, 20, 2_000) };
  return [dice.oneIn(3) ? { ...crowd, calls: 50 } : { ...crowd, calls: 20, roundTripMs: 30 }];
}

function storeCrowd(dice: Dice, roomBytes: number, mostClients: number): Crowd {
  const bytes = dice.pick([spread(dice, 20, 2_000), spread(dice, 2_000, 100_000), spread(dice, 300_000, MB)]);
  const clients = spread(dice, 2, Math.min(mostClients, roomBytes / bytes));
  const operation = dice.pick(["put", "put", "get"] as const);
  if (dice.oneIn(5)) return { clients, calls: 3, operation, bytes, bytesPerSecond: Math.max(100_000, bytes) };
  const calls = callsFor(clients, bytes, { calls: 4_000, bytes: (operation === "put" ? 80 : 250) * MB });
  return { clients, calls, operation, bytes };
}

/** Data keys among the entries of a lock, and reads that must tell the two apart as the model does. */
import {
  KV_BACKWARDS,
  KV_BY_LEVEL,
  KV_ENTRIES,
  KV_LIST_DATA,
  KV_MARK_LOCKS,
  KV_ONLY_LOCKS,
  KV_WITHOUT_LOCKS,
  KvConsistency,
  KvListWhat,
} from "../../../src/kv/gen/kv.ts";
import { type KvClient, KvError } from "../../../src/kv/index.ts";
import { endOfPrefix, keyAfter } from "../../../src/kv/protocol/key-prefix.ts";
import { placeOf } from "../../../src/kv/protocol/lease.ts";
import { RpcError } from "../../../src/oncrpc/errors.ts";
import type { SimulatedCluster } from "../../support/simulated/cluster.ts";
import type { SimulatedLink } from "../../support/simulated/link.ts";
import { Dice } from "./dice.ts";
import type { Model } from "./extremes/model.ts";
import { IS_RIGHT } from "./extremes/model-reads.ts";
import { bytes } from "./extremes/model-state.ts";
import type { Violations } from "./violations.ts";

/** What follows the lock's name and a slash in data keys that lie in the range of its queue. */
const TAILS = ["0001", "00:15", "00c1f7e2-uuid", "0".repeat(20), "00000000000000000042"];
const PAUSE_MS_MAX = 300;
const TIMEOUT_MS = 3_000;
const TTL_MS = 2_000;

export interface LockFilterParts {
  readonly cluster: SimulatedCluster;
  readonly model: Model;
  readonly violations: Violations;
  readonly seed: number;
  /** The name of the lock that other programs use. */
  readonly lock: string;
  readonly isOver: () => boolean;
}

function pause({ cluster }: LockFilterParts, dice: Dice): Promise<void> {
  return new Promise((resolve) => {
    cluster.clock.after(dice.fraction(0, PAUSE_MS_MAX), resolve);
  });
}

/** In every other run, a program keeps data keys and a lock with a longer name in the range of the lock's queue. */
export async function writeAmongEntries(parts: LockFilterParts): Promise<void> {
  const { cluster, seed, lock, isOver } = parts;
  const dice = new Dice(seed, "data among entries");
  if (!dice.oneIn(2)) return;
  const servers = cluster.servers.map(({ address }) => address);
  const kv = cluster.kvClient(dice.random, { servers, timeoutMs: 10_000, tryTimeoutMs: 1_000 });
  while (!isOver()) {
    await pause(parts, dice);
    try {
      const way = dice.weigh({ put: 2, takeNames: 3, nestedLock: 1, clear: 2 });
      if (way === "put") await kv.put(`${lock}/${dice.pick(TAILS)}`, "data");
      else if (way === "takeNames") await takeNextNames(kv, parts, dice);
      else if (way === "clear") await kv.deleteRange({ prefix: `${lock}/` });
      else await kv.withLock(`${lock}/007`, () => pause(parts, dice), { ttlMs: TTL_MS, waitMs: 0 });
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
    }
  }
  kv.close();
}

/**
 * Puts data keys with the names that the next entries would get, and joins the queue before other writes use up their
 * tickets. It never uses a name that an entry has had.
 */
async function takeNextNames(kv: KvClient, parts: LockFilterParts, dice: Dice): Promise<void> {
  const { model, lock } = parts;
  const { revision } = model.states.at(-1)!;
  const count = dice.between(1, 16);
  const series = dice.pick([0, 0, 0, 1]);
  const names = Array.from({ length: count }, (_, at) =>
    placeOf(bytes(lock), revision + count + 1 + at, series),
  );
  const txn = kv.txn();
  txn.if({ start: names[0]!, end: keyAfter(names.at(-1)!) }).isUnchangedSince(revision);
  for (const name of names) txn.put(name, "data");
  await txn.commit();
  await kv.withLock(lock, () => pause(parts, dice), { ttlMs: TTL_MS, waitMs: PAUSE_MS_MAX });
}

/** Counts and lists keys with and without lock entries, at any server, and compares each result with the model. */
export async function readThroughFilter(parts: LockFilterParts): Promise<void> {
  const { cluster, seed, isOver } = parts;
  const dice = new Dice(seed, "lock filter");
  const host = cluster.network.host("filter");
  const links = new Map<string, SimulatedLink>();
  while (!isOver()) {
    await pause(parts, dice);
    const { address } = dice.pick(cluster.servers);
    const link = links.getOrInsertComputed(address, () => host.link(address));
    try {
      const problem = await problemOfRead(link, parts, dice);
      if (problem !== undefined)
        parts.violations.add(`${address} answers ${problem} otherwise than the model`);
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
    }
  }
}

/** Makes one read, and returns a description of it if its result is wrong. */
async function problemOfRead(
  link: SimulatedLink,
  { model, lock }: LockFilterParts,
  dice: Dice,
): Promise<string | undefined> {
  const start = bytes(dice.pick(["", `${lock}/`, `${lock}/000`]));
  const query = {
    span: { start, end: endOfPrefix(start) },
    separator: "/".charCodeAt(0),
    limit: dice.pick([0, 0, 0, 1, 3]),
    revision: dice.oneIn(3) ? dice.between(0, model.states.at(-1)!.revision) : 0,
    consistency: dice.pick([KvConsistency.KV_LINEARIZABLE, KvConsistency.KV_SERIALIZABLE]),
    from: bytes(""),
  };
  const options = { timeoutMs: TIMEOUT_MS };
  if (dice.oneIn(2)) {
    const what = dice.oneIn(2) ? KvListWhat.KV_LIST_COUNT : dice.pick(Object.values(KvListWhat));
    const args = { ...query, what, backwards: dice.oneIn(4) };
    const isRight = IS_RIGHT.listData!(model, args, await link.call(KV_LIST_DATA, args, options));
    return isRight ? undefined : `KV_LIST_DATA of kind ${what}`;
  }
  const selection = dice.pick([0, KV_WITHOUT_LOCKS, KV_ONLY_LOCKS, KV_ONLY_LOCKS]);
  const args = { ...query, flags: selection | KV_MARK_LOCKS | dice.pick([0, 0, KV_BACKWARDS, KV_BY_LEVEL]) };
  const isRight = IS_RIGHT.entries!(model, args, await link.call(KV_ENTRIES, args, options));
  return isRight ? undefined : `KV_ENTRIES with the flags ${args.flags}`;
}

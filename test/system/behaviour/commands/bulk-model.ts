import * as assert from "uvu/assert";
import { KvRefusedError } from "../../../../src/kv/client/errors.ts";
import { KvStatus } from "../../../../src/kv/gen/kv.ts";
import type { KvClient, KvLock } from "../../../../src/kv/index.ts";
import { seededRandom } from "../../../support/seeded-random.ts";
import { drawn, firstSeed } from "../../../support/seeds.ts";
import { variants } from "../../../support/variants.ts";
import type { Site } from "../site.ts";
import {
  beforeEachTransaction,
  type CommandTests,
  EXPIRING,
  exitsWith,
  file,
  fill,
  output,
  run,
} from "./support.ts";

/*
 * A property test of the bulk commands against a model of the store. Each command runs twice. During the first run,
 * another client writes between the transactions, and the command may be interrupted. The second run is undisturbed.
 */

/** Maps each key to its value. Every value is unique, and starts with the kind of its key: permanent, expiring or lock. */
type Model = Map<string, string>;

const COMMANDS = ["import", "cp", "mv", "rollback"] as const;
type Command = (typeof COMMANDS)[number];

const FEW_NAMES = 12;
/** A plan for this many key names needs batches on both engines. It is costly, so the commands take turns by day. */
const MANY_NAMES = 1_300;
const SEEDS = drawn(4);

const isPermanent = (value: string | undefined): boolean =>
  value === undefined || value.startsWith("permanent");
const targetOf = (key: string): string => key.replace("a/", "b/");

/** Returns the store after an undisturbed command. `past` is the state that was exported, or that is rolled back to. */
function expectedAfter(command: Command, current: Model, past: Model): Model {
  const result = new Map(current);
  for (const key of new Set([...current.keys(), ...past.keys()])) {
    const now = current.get(key);
    const then = past.get(key);
    if (!key.startsWith("a/") || now?.startsWith("lock")) continue;
    if (command === "cp" || command === "mv") {
      if (now !== undefined) result.set(targetOf(key), now);
      if (command === "mv") result.delete(key);
    } else if (then === undefined) {
      if (isPermanent(now)) result.delete(key);
    } else if (isPermanent(then) && isPermanent(now)) {
      result.set(key, then);
    }
  }
  return result;
}

/** Returns the keys for which a command is refused, because it would add or remove a lease, or cannot restore one. */
function obstaclesTo(command: Command, current: Model, past: Model): string[] {
  return [...current].flatMap(([key, now]) => {
    if (!key.startsWith("a/") || now.startsWith("lock")) return [];
    if (command === "cp" || command === "mv") {
      const target = current.get(targetOf(key));
      return target !== undefined && isPermanent(target) !== isPermanent(now) ? [targetOf(key)] : [];
    }
    const then = past.get(key);
    if (then === undefined) return [];
    const removesLease = isPermanent(then) && !isPermanent(now);
    const replacesLease = !isPermanent(then) && isPermanent(now);
    const isObstacle = removesLease || (command === "rollback" && replacesLease);
    return isObstacle ? [key] : [];
  });
}

/** Random writes under one prefix of a real store. */
class Scenario {
  readonly random: () => number;
  readonly root: string;
  private readonly kv: KvClient;
  private readonly names: number;
  private lock: KvLock | undefined;
  private values = 0;

  constructor(kv: KvClient, root: string, seed: number, names: number) {
    this.kv = kv;
    this.root = root;
    this.random = seededRandom(seed);
    this.names = names;
  }

  /** Rewrites most keys, deletes some, lets some expire, and hands the lock over. Returns the last revision. */
  async mutate(): Promise<number> {
    const { kv, root } = this;
    const keys = Array.from({ length: this.names }, (_, at) => `a/${at}`).filter(() => this.random() < 0.92);
    await fill(kv, root, Object.fromEntries(keys.map((key) => [key, this.value("permanent")])));
    for (let count = 0; count < 3; count++) {
      await kv.put(root + this.key(), this.value("expiring"), EXPIRING);
      await kv.delete(root + this.key());
      await this.write();
    }
    await this.lock?.release();
    this.lock = await kv.lock(`${root}a/5-lock`, { ...EXPIRING, value: this.value("lock") });
    return this.lock.ticket;
  }

  async write(): Promise<[key: string, value: string]> {
    const key = this.key();
    const value = this.value("permanent");
    await this.kv.put(this.root + key, value);
    return [key, value];
  }

  /** Checks that a command is refused without a write if the model says so, and then deletes the keys that cause it. */
  async clearObstacles(site: Site, line: string, command: Command, past: Model): Promise<void> {
    const before = await this.read();
    const obstacles = obstaclesTo(command, before, past);
    if (obstacles.length === 0) return;
    await exitsWith(2, site, line);
    assert.equal([...(await this.read())], [...before]);
    for (const key of obstacles) await this.kv.delete(this.root + key);
  }

  /** Reads the store, and checks that no value has gained or lost a lease. */
  async read(): Promise<Model> {
    const model: Model = new Map();
    for await (const { entries } of this.kv.entries({ prefix: this.root, values: true, withLocks: true }))
      for (const { key, value, lease } of entries) {
        assert.is(lease === undefined, isPermanent(String(value)), `the lease of ${key}`);
        model.set(String(key).slice(this.root.length), String(value));
      }
    return model;
  }

  private key(): string {
    return `${this.random() < 0.75 ? "a" : "b"}/${Math.floor(this.random() * this.names * 1.2)}`;
  }

  private value(kind: string): string {
    return `${kind} ${this.values++}`;
  }
}

async function check(site: Site, command: Command, seed: number, names: number): Promise<void> {
  const root = `model/${command}/${names}-keys/seed-${seed}/`;
  const scenario = new Scenario(site.client(), root, 4 * seed + COMMANDS.indexOf(command), names);
  const revision = await scenario.mutate();
  const past = await scenario.read();
  await scenario.mutate();
  let line = `${command} --prefix ${root}a/ ${root}b/ --batches`;
  if (command === "rollback") line = `rollback --prefix ${root}a/ --to ${revision}`;
  if (command === "import")
    line = `import ${file(await output(site, `export --prefix ${root}a/ --revision ${revision}`))} --delete-others`;

  await scenario.clearObstacles(site, line, command, past);
  let before = await scenario.read();
  const concurrent: Model = new Map();
  const isLarge = names === MANY_NAMES;
  const interruptedAt = scenario.random() < 0.5 ? Math.floor(scenario.random() * 3) : -1;
  const { exitCode } = await beforeEachTransaction(
    async (index) => {
      if (index === interruptedAt) throw new KvRefusedError("the test", KvStatus.KV_NO_SPACE, "interrupted");
      if (index > 0 && !isLarge && (command === "cp" || command === "mv")) {
        // An atomic copy or move starts again after a conflict, so the earlier writes are now part of its input.
        before = await scenario.read();
        concurrent.clear();
      }
      if (index < (isLarge ? 8 : 2)) concurrent.set(...(await scenario.write()));
    },
    () => run(site, line),
  );

  const after = await scenario.read();
  // A concurrent write can create an obstacle, which the next attempt of an atomic change then finds.
  const isRefused = exitCode === 2 && !isLarge && obstaclesTo(command, after, past).length > 0;
  assert.ok(isRefused || [0, 1, 4, 6].includes(exitCode), `${root}: exit code ${exitCode}`);
  const goal = expectedAfter(command, before, past);
  const changedNothing = !isLarge && (isRefused || exitCode === 1 || exitCode === 4);
  for (const key of new Set([...before.keys(), ...after.keys(), ...goal.keys(), ...concurrent.keys()])) {
    let allowed = [before.get(key), goal.get(key)];
    if (concurrent.has(key)) allowed = [concurrent.get(key)];
    else if (changedNothing) allowed = [before.get(key)];
    else if (exitCode === 0 || !isLarge) allowed = [goal.get(key)];
    assert.ok(allowed.includes(after.get(key)), `${root}${key} is ${after.get(key)} instead of ${allowed}`);
    if (command === "mv" && !after.has(key) && key.startsWith("a/") && !concurrent.has(targetOf(key)))
      assert.is(after.get(targetOf(key)), before.get(key), `${root}${key} was lost`);
  }

  await scenario.clearObstacles(site, line, command, past);
  const goalOfRerun = expectedAfter(command, await scenario.read(), past);
  await run(site, line);
  assert.equal([...(await scenario.read())].sort(), [...goalOfRerun].sort(), root);
}

export const BULK_MODEL: CommandTests = Object.fromEntries(
  COMMANDS.map((command) => [
    `${command} agrees with a model despite concurrent writes, locks, expiring keys and interruptions`,
    async (site: Site) => {
      const first = firstSeed(SEEDS);
      for (let seed = first; seed < first + SEEDS; seed++) await check(site, command, seed, FEW_NAMES);
      if (variants(COMMANDS, 2).includes(command)) await check(site, command, first, MANY_NAMES);
    },
  ]),
);

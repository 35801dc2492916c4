import { AsyncLocalStorage } from "node:async_hooks";
import * as assert from "uvu/assert";
import { KvRefusedError } from "../../../../src/kv/client/errors.ts";
import { KvClient } from "../../../../src/kv/client/kv-client.ts";
import { KvStatus } from "../../../../src/kv/gen/kv.ts";
import { Dice } from "../../../faults/simulation/dice.ts";
import { type CommandResult, runKvClient } from "../../../support/run-kv-client.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";
import { tenantCerts } from "../../../support/tenants.ts";
import { file } from "../commands/support.ts";
import {
  DOCUMENTS,
  leavesOf,
  type Model,
  modelOf,
  randomDocument,
  randomPath,
  randomSetting,
  renamed,
  replaced,
  treeOf,
} from "./model.ts";

type User = "root" | "ann";

/** A command, and the state that it must leave. */
interface Command {
  readonly line: string;
  readonly goal: Model;
  readonly user?: User;
  /** The document that the second writer changes meanwhile. */
  readonly target: string;
  readonly allowsBatches: boolean;
}

/** The level that `ann` is denied in each document. */
const SECRET = "db/pin";
/** The most values in a transaction of a server that forces batches. */
const SMALL_TRANSACTION = 2;

/** Random commands under one prefix of a real store. After each, an export must equal the model. */
export class Scenario {
  private readonly addresses: readonly string[];
  private readonly root: string;
  private readonly dice: Dice;
  private readonly lines: string[] = [];
  private readonly history: { readonly revision: number; readonly model: Model }[] = [];
  private model: Model = new Map();
  private guests = 0;

  constructor(addresses: readonly string[], seed: number) {
    this.addresses = addresses;
    this.root = `ann/seed-${seed}/`;
    this.dice = new Dice(seed, "typed model");
  }

  async run(steps: number): Promise<void> {
    const denials = DOCUMENTS.map((document) => `user:ann read,write ${this.root}${document}/${SECRET}`);
    for (const denial of denials) await this.succeed(`access deny ${denial}`);
    const kinds = [
      this.importFile,
      this.importExport,
      this.copyPrefix,
      this.copyKey,
      this.rollBack,
      this.undo,
      this.put,
      this.del,
    ];
    for (let step = 0; step < steps; step++) {
      await (step < 2 ? this.importFile : this.dice.pick(kinds)).call(this);
      await this.compare(this.model);
      const { revision } = JSON.parse(await this.succeed("put --no-wait -o json ann/tick 1"));
      this.history.push({ revision, model: this.model });
    }
    for (const denial of denials) await this.succeed(`access revoke --denial ${denial}`);
  }

  private async importFile(): Promise<void> {
    const target = this.dice.pick(DOCUMENTS);
    const source = randomDocument(this.dice, target);
    await this.importing(this.fileOf(source, target), source, target);
  }

  private async importExport(): Promise<void> {
    const { dice, root } = this;
    const [from, target] = [dice.pick(DOCUMENTS), dice.pick(DOCUMENTS)];
    const { revision, model } = dice.pick(this.history);
    const source = renamed(model, [from], [target]);
    if (source.size === 0) return;
    const exporting = `export --prefix ${root}${from}/ --revision ${revision}`;
    if (dice.oneIn(2)) {
      const path = file(await this.succeed(exporting));
      return this.importing(
        `${path} --strip-prefix ${root}${from}/ --add-prefix ${root}${target}/`,
        source,
        target,
      );
    }
    const directory = scratchDirectory();
    await this.succeed(`${exporting} --dir ${directory}`);
    await this.importing(`${directory} --prefix ${root}${target}/`, source, target);
  }

  private async importing(input: string, source: Model, target: string): Promise<void> {
    const { user, options, isExcluded } = this.exclusions();
    if (source.keys().every(isExcluded)) return;
    const deletesOthers = this.dice.oneIn(2);
    const isSelected = (key: string): boolean =>
      !isExcluded(key) && (deletesOthers ? key.startsWith(`${target}/`) : source.has(key));
    const line = `import ${input} ${options}${deletesOthers ? " --delete-others" : ""}`;
    await this.disturb({
      line,
      goal: replaced(this.model, source, isSelected),
      user,
      target,
      allowsBatches: true,
    });
  }

  private async copyPrefix(): Promise<void> {
    const [from, to] = this.dice.pick([DOCUMENTS, DOCUMENTS.toReversed()]);
    const section = this.dice.pick([[], ["db"], ["web"]]);
    await this.copying([from!, ...section], [to!, ...section], true);
  }

  private async copyKey(): Promise<void> {
    const from = this.existing()?.names;
    const to = randomPath(this.dice, this.dice.pick(DOCUMENTS));
    // A key on the command line does not show whether a slash is part of a name.
    if (from === undefined || to.join("").includes("/") || from.join() === to.join()) return;
    await this.copying(from, to, false);
  }

  private async copying(from: readonly string[], to: readonly string[], isPrefix: boolean): Promise<void> {
    const source = renamed(this.model, from, to);
    if (source.size === 0) return;
    const verb = this.dice.pick(["cp", "mv"]);
    const moved = verb === "mv" ? renamed(this.model, from, from) : new Map();
    const allowsBatches = isPrefix && this.dice.oneIn(2);
    const keys = [from, to].map((names) => `${this.root}${names.join("/")}${isPrefix ? "/" : ""}`);
    const line = `${verb} ${isPrefix ? "--prefix " : ""}${keys.join(" ")}${allowsBatches ? " --batches" : ""}`;
    const goal = replaced(this.model, source, (key) => source.has(key) || moved.has(key));
    await this.disturb({ line, goal, target: to[0]!, allowsBatches });
  }

  private async rollBack(): Promise<void> {
    const { dice, root } = this;
    const { revision, model } = dice.pick(this.history);
    const { user, options, isExcluded } = this.exclusions();
    const candidates = [...model.keys(), ...this.model.keys()].filter((key) => !isExcluded(key));
    if (candidates.length === 0) return;
    const key = dice.pick(candidates);
    const prefix = dice.pick([undefined, key.slice(0, 2), key.slice(0, key.lastIndexOf("/") + 1)]);
    const isSelected = (other: string): boolean =>
      !isExcluded(other) && (prefix ? other.startsWith(prefix) : other === key);
    const line = `rollback ${prefix ? `--prefix ${root}${prefix}` : root + key} --to ${revision} ${options}`;
    await this.disturb({
      line,
      goal: replaced(this.model, model, isSelected),
      user,
      target: key[0]!,
      allowsBatches: true,
    });
  }

  /** Undoes an import after another in the same directory, and sometimes a part of it first. */
  private async undo(): Promise<void> {
    const target = this.dice.pick(DOCUMENTS);
    const source = randomDocument(this.dice, target);
    const before = this.model;
    const changed = [...source].filter(([key, { value }]) => before.get(key)?.value !== value);
    if (changed.length === 0) return;
    const { revision } = JSON.parse(await this.succeed(`import ${this.fileOf(source, target)} -o json`));
    this.model = new Map([...before, ...source, ...(await this.writeGuest(target))]);
    if (this.dice.oneIn(2))
      await this.succeed(`rollback --undo ${revision} ${this.root}${this.dice.pick(changed)[0]}`);
    const goal = replaced(this.model, before, (key) => source.has(key));
    await this.disturb({ line: `rollback --undo ${revision} --batches`, goal, target, allowsBatches: true });
  }

  private async put(): Promise<void> {
    const { dice, root } = this;
    const names =
      (dice.oneIn(3) ? undefined : this.existing()?.names) ?? randomPath(dice, dice.pick(DOCUMENTS));
    const key = names.join("/");
    const old = this.model.get(key);
    if (old === undefined && names.join("").includes("/")) return;
    const type = dice.pick([undefined, undefined, "string", "number"]);
    const isQuoted = type === undefined ? old?.isQuoted : type === "string";
    const text = isQuoted === undefined ? "plain" : "4815162";
    await this.succeed(`put --no-wait ${root}${key} ${text}${type === undefined ? "" : ` --type ${type}`}`);
    this.model = new Map(this.model).set(key, {
      names,
      isQuoted,
      value: isQuoted === false ? Number(text) : text,
    });
  }

  private async del(): Promise<void> {
    const key = this.existing()?.names.join("/");
    if (key === undefined) return;
    await this.succeed(`del ${this.root}${key}`);
    this.model = replaced(this.model, new Map(), (other) => other === key);
  }

  /** Runs a command while a second writer imports other names. It may need batches, and may be interrupted and repeated. */
  private async disturb({ line, goal, user, target, allowsBatches }: Command): Promise<void> {
    const { dice } = this;
    const isSmall = allowsBatches && dice.oneIn(2);
    const interruptedAt = dice.oneIn(3) ? dice.between(0, 3) : -1;
    const guestsAt = [dice.between(0, 1), dice.between(0, 4)];
    const guests = new Map();
    let index = 0;
    const interfere = async (values: number): Promise<void> => {
      if (isSmall && values > SMALL_TRANSACTION)
        throw new KvRefusedError("the test", KvStatus.KV_TOO_LARGE, "too many");
      if (index++ === interruptedAt)
        throw new KvRefusedError("the test", KvStatus.KV_NO_SPACE, "interrupted");
      if (guestsAt.includes(index - 1))
        for (const [key, guest] of await this.writeGuest(target)) guests.set(key, guest);
    };
    const { exitCode, stderr } = await withInterference(interfere, () => this.command(line, user));
    const before = new Map([...this.model, ...guests]);
    this.model = new Map([...goal, ...guests]);
    if (interruptedAt < 0 || index <= interruptedAt) return assert.is(exitCode, 0, this.report(stderr));
    await this.compare(this.model, before);
    const again = await this.command(line, user);
    // An interrupted move can have moved its last key.
    assert.ok(
      again.exitCode === 0 || (line.startsWith("mv") && /not found/.test(again.stderr)),
      this.report(again.stderr),
    );
  }

  private async writeGuest(document: string): Promise<Model> {
    const level = this.dice.pick([[], ["db"], ["web"]]);
    const guest = modelOf([randomSetting(this.dice, [document, ...level, `guest${this.guests++}`])]);
    await this.succeed(`import ${this.fileOf(guest, document)}`);
    return guest;
  }

  /** Chooses a user, and the keys that the command leaves out. The second writer's keys are always among them. */
  private exclusions(): { user: User; options: string; isExcluded(key: string): boolean } {
    const user = this.dice.pick(["root", "ann"] as const);
    const names = ["guest", ...(user === "ann" ? [SECRET] : []), ...(this.dice.oneIn(3) ? ["tag"] : [])];
    const options = names.map((name) => `--exclude-optional ${name}*`).join(" ");
    return { user, options, isExcluded: (key) => names.some((name) => key.includes(`/${name}`)) };
  }

  private existing(): ReturnType<Model["get"]> {
    return this.model.size === 0 ? undefined : this.dice.pick([...this.model.values()]);
  }

  private fileOf(source: Model, document: string): string {
    const format = this.dice.pick(["json", "yaml"]);
    const text = JSON.stringify(treeOf(source, 1));
    this.lines.push(`the next file has ${text}`);
    return `${file(text)} --format ${format} --add-prefix ${this.root}${document}/`;
  }

  /** Checks that each key has the path, the value and the type that one of the models gives it. */
  private async compare(...models: Model[]): Promise<void> {
    const { exitCode, stdout, stderr } = await this.command(`export --format json --prefix ${this.root}`);
    assert.ok(exitCode === 0 || /no values/.test(stderr), this.report(stderr));
    const stored = new Map(leavesOf(JSON.parse(stdout || "{}")));
    const allowed = models.map((model) => new Map(leavesOf(treeOf(model, 0))));
    for (const key of new Set([stored, ...allowed].flatMap((leaves) => [...leaves.keys()]))) {
      const expected = allowed.map((leaves) => leaves.get(key));
      assert.ok(
        expected.includes(stored.get(key)),
        this.report(`${key} is ${stored.get(key)} instead of ${expected}`),
      );
    }
  }

  private async command(line: string, user: User = "root"): Promise<CommandResult> {
    this.lines.push(`${user}: ${line}`);
    const args = ["--timeout=60s", `--certs=${await tenantCerts(user)}`, ...line.split(" ")];
    return runKvClient({ addresses: this.addresses }, args);
  }

  private async succeed(line: string): Promise<string> {
    const { exitCode, stdout, stderr } = await this.command(line);
    assert.is(exitCode, 0, this.report(stderr));
    return stdout;
  }

  private report(problem: string): string {
    const lines = this.lines.filter((line) => !/ann\/tick|export --format/.test(line));
    return [`${this.root}: ${problem}\nThe commands were:`, ...lines].join("\n");
  }
}

/** Runs `work`, and calls `interfere` with the number of values before each of its transactions. Transactions take turns. */
async function withInterference<Result>(
  interfere: (values: number) => Promise<void>,
  work: () => Promise<Result>,
): Promise<Result> {
  const { transact } = KvClient.prototype;
  const isInterfering = new AsyncLocalStorage<boolean>();
  let previous: Promise<unknown> = Promise.resolve();
  KvClient.prototype.transact = function (...args) {
    if (isInterfering.getStore()) return transact.apply(this, args);
    const values = args[0][0]!.ops.filter(({ key }) => !Buffer.from(key).includes(".sundial-types")).length;
    const result = previous
      .then(() => isInterfering.run(true, interfere, values))
      .then(() => transact.apply(this, args));
    previous = result.catch(() => {});
    return result;
  };
  try {
    return await work();
  } finally {
    KvClient.prototype.transact = transact;
  }
}

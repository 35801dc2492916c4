import * as assert from "uvu/assert";
import type { KvClient } from "../../../../src/kv/index.ts";
import { type RunningProgram, start } from "../../../support/child-programs.ts";
import { eventually, HopelessError } from "../../../support/eventually.ts";

/** The command of each client's programs, by the name under which they store their keys. */
export type Commands = Readonly<Record<string, readonly string[]>>;

type Role = "config" | "register" | "cron" | "counter";

interface Instance {
  readonly name: string;
  readonly role: Role;
  readonly id: string;
  readonly program: RunningProgram;
}

/** The four programs of each client, and a standby for each leader. Any exit that was not requested fails the test. */
export class Fleet {
  private readonly commands: Commands;
  private readonly environment: Readonly<Record<string, string>>;
  private readonly admin: KvClient;
  private readonly running = new Set<Instance>();
  private readonly started: Instance[] = [];

  constructor(commands: Commands, environment: Readonly<Record<string, string>>, admin: KvClient) {
    this.commands = commands;
    this.environment = environment;
    this.admin = admin;
    for (const name of Object.keys(commands))
      for (const role of ["config", "register", "cron", "cron", "counter"] as const) this.start(name, role);
  }

  /** Waits until every program does its job now. */
  async works(phase: string): Promise<void> {
    const { admin } = this;
    const { revision } = await admin.put("app/config/phase", phase);
    // Only a registration that is still running puts its key again.
    await admin.deleteRange({ prefix: "app/services/" });
    await this.all(`works after ${phase}`, async (instance) => {
      const { name, role, program } = instance;
      if (role === "config") return program.stdout().includes(`config ${phase}\n`);
      const key = {
        register: serviceKey(instance),
        cron: `app/cron/${name}`,
        counter: `app/counters/${name}`,
      }[role];
      if (role === "cron" && (await admin.count({ prefix: `app/locks/${name}/`, withLocks: true })) !== 2)
        return false;
      return ((await admin.get(key))?.modRevision ?? 0) > revision;
    });
  }

  /** Waits until every program has reported a failure since this call. */
  async fails(when: string): Promise<void> {
    const seen = new Map([...this.running].map((one) => [one, one.program.stdout().length]));
    await this.all(`notices ${when}`, (instance) => {
      const output = instance.program.stdout();
      if (instance.role === "counter") return /^[A-Z]+$/m.test(output.slice(seen.get(instance)));
      return output.lastIndexOf("outage") > output.lastIndexOf("recovered");
    });
  }

  /** Replaces each registered program, and each leader and its standby. The new instance starts before the old ends. */
  async deploy(): Promise<void> {
    const old = [...this.running].filter(({ role }) => role === "register" || role === "cron");
    const fresh = old.map(({ name, role }) => this.start(name, role));
    await this.all("is deployed", async (instance) => {
      if (!fresh.includes(instance)) return true;
      if (instance.role === "register") return (await this.admin.get(serviceKey(instance))) !== undefined;
      return (await this.admin.count({ prefix: `app/locks/${instance.name}/`, withLocks: true })) === 4;
    });
    await this.stop(old);
  }

  /** Sends SIGTERM. Each program must exit with 0, and must have deleted its registered key by then. */
  async stop(instances: readonly Instance[] = [...this.running]): Promise<void> {
    for (const instance of instances) {
      this.running.delete(instance);
      instance.program.process.kill("SIGTERM");
    }
    for (const instance of instances) {
      const { code, stderr } = await instance.program.ended;
      assert.is(code, 0, `${titleOf(instance)}: ${stderr}`);
      assert.is(await this.admin.get(serviceKey(instance)), undefined, titleOf(instance));
    }
  }

  /** Checks that each counter has all acknowledged additions, and no others than those and the uncertain ones. */
  async verifyCounters(): Promise<void> {
    for (const { name, program } of this.started.filter(({ role }) => role === "counter")) {
      const count = (word: string): number => program.stdout().split(`${word}\n`).length - 1;
      const extra = Number((await this.admin.get(`app/counters/${name}`))?.value) - count("added");
      assert.ok(extra >= 0 && extra <= count("UNCERTAIN"), `${name} has ${extra} unacknowledged additions`);
    }
  }

  kill(): void {
    for (const { program } of this.started) program.process.kill("SIGKILL");
  }

  private start(name: string, role: Role): Instance {
    const id = String(this.started.length);
    const env = { ...this.environment, ROLE: role, NAME: name, INSTANCE: id };
    const instance = { name, role, id, program: start(this.commands[name]!, { env }) };
    this.started.push(instance);
    this.running.add(instance);
    return instance;
  }

  private async all(what: string, holds: (instance: Instance) => boolean | Promise<boolean>): Promise<void> {
    for (const instance of this.running) {
      const { process: child, stdout, stderr } = instance.program;
      const title = titleOf(instance);
      await eventually(`${title} ${what}`, async () => {
        if (child.exitCode !== null || child.signalCode !== null)
          throw new HopelessError(`${title} has exited: ${stderr().slice(-2_000)}`);
        if (await holds(instance)) return true;
        throw new Error(`its output ends with:\n${stdout().slice(-200)}${stderr().slice(-1_000)}`);
      });
    }
  }
}

function serviceKey({ name, id }: Instance): string {
  return `app/services/${name}/${id}`;
}

function titleOf({ name, role }: Instance): string {
  return `the ${role} program in ${name}`;
}

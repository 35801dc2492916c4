/**
 * Runs the client programs in `programs/`. Each is a `Driver`, for which a timeout of 0 selects the default.
 * It answers these commands with `ok`, or with the first error:
 *
 * - `repeat CLIENTS CALLS OPERATION BYTES` lets so many clients make their calls. It adds clients as needed.
 * - `lock` takes a lock with the default TTL, and `held` checks that lock. Only the store's clients have these.
 *
 * For these operations of the store, the clients are tasks that share one client:
 *
 * - `hot-put` puts one key. Python does so with threads, and then with asyncio.
 * - `shared-put` puts a key of the task's own.
 * - `update` puts a record as a program's second version does, and updates it as the first, which lacks one field.
 */
import { join } from "node:path";
import { bundleForBuild } from "../../test/support/bundle-for-build.ts";
import { type RunningProgram, start } from "../../test/support/child-programs.ts";
import { goCommand, pythonOfBuild } from "../../test/support/languages.ts";
import { Driver } from "../../test/system/clients/driver.ts";
import { stockClient } from "../../test/system/clients/server-specification/implementations.ts";
import { ROOT } from "../harness/workers.ts";
import type { Calls, Clients, SeparateClient } from "./site.ts";
import type { Language } from "./situation.ts";

const PROGRAMS = join(ROOT, "bench", "loads", "programs");

const BUILDERS: Record<Language | "rpc", (root: string) => Promise<string[]>> = {
  rpc: (root) => bundleForBuild(join(PROGRAMS, "rpc-clients.ts"), root),
  typescript: (root) => bundleForBuild(join(PROGRAMS, "kv-clients.ts"), root),
  python: async (root) => pythonOfBuild(root, join(PROGRAMS, "kv_clients.py")),
  go: (root) => goCommand(join(PROGRAMS, "kv_clients.go"), join(root, "clients", "go")),
};

const commands = new Map<string, Promise<string[]>>();

export interface ProgramOptions {
  /** The language of the store's clients, or "rpc" for the clients of spec.x. */
  readonly program: Language | "rpc";
  /** The build whose library the program uses. */
  readonly root: string;
  readonly ports: readonly number[];
  readonly certs: string | undefined;
  readonly timeoutMs?: number;
}

/** Clients in one process, which use a build's own library. */
export class ProgramClients implements SeparateClient {
  private readonly driver: Driver;
  private hasLock = false;
  private isClosed = false;

  static async start({
    program,
    root,
    ports,
    certs = "",
    timeoutMs = 0,
  }: ProgramOptions): Promise<ProgramClients> {
    const key = `${program} ${root}`;
    if (!commands.has(key)) commands.set(key, BUILDERS[program](root));
    const servers = ports.map((port) => `127.0.0.1:${port}`);
    return new ProgramClients(new Driver(await commands.get(key)!, servers, { certs, timeoutMs }));
  }

  private constructor(driver: Driver) {
    this.driver = driver;
  }

  get pids(): number[] {
    return this.isClosed ? [] : [this.driver.pid];
  }

  run({ clients, calls, operation, bytes }: Calls): Promise<string | undefined> {
    return this.errorOf(`repeat ${clients} ${calls} ${operation} ${bytes}`);
  }

  async lock(): Promise<void> {
    await this.driver.says("lock → ok");
    this.hasLock = true;
  }

  async hasLostLock(): Promise<boolean> {
    return this.hasLock && (await this.errorOf("held")) !== undefined;
  }

  close(): void {
    this.isClosed = true;
    this.driver.signal("SIGKILL");
  }

  private async errorOf(command: string): Promise<string | undefined> {
    try {
      const answer = await this.driver.ask(command);
      return answer === "ok" ? undefined : answer;
    } catch (error) {
      this.isClosed = true;
      return (error as Error).message;
    }
  }
}

/** Clients from stock rpcgen and libtirpc, each in a process of its own. */
export class StockClients implements Clients {
  readonly pids: readonly number[] = [];
  private readonly command: readonly string[];
  private running: RunningProgram[] = [];

  constructor(port: number) {
    this.command = [stockClient(), String(port)];
  }

  async run({ clients, calls, operation, bytes }: Calls): Promise<string | undefined> {
    const command = [...this.command, operation, ...[bytes, calls, clients].map(String)];
    this.running = Array.from({ length: clients }, () => start(command));
    const ends = await Promise.all(this.running.map(({ ended }) => ended));
    return ends.find(({ code }) => code !== 0)?.stderr.trim();
  }

  close(): void {
    for (const { process: child } of this.running) child.kill("SIGKILL");
  }
}

import type { ProcessIo } from "../src/cli/kv-client/command-io.ts";
import { runClient } from "../src/cli/kv-client/program.ts";
import { KV_OPS_MAX } from "../src/kv/gen/kv.ts";
import { KvClient } from "../src/kv/index.ts";
import { freePorts } from "../test/support/free-ports.ts";
import { RealServer } from "../test/support/real-server.ts";
import type { Comparison, Target } from "./harness/comparison.ts";
import { exactCpuMs } from "./harness/machine.ts";
import type { Part, PartContext, PartReport } from "./harness/part.ts";
import type { Workspace } from "./harness/workspace.ts";
import { prepareSundial } from "./sundial/sundial.ts";

/** The number of heartbeats, and of the keys under the broad prefix. */
const MANY = 1_000_000;
const MANY_IF_QUICK = 5_000;
const CONFIG_KEYS = 100;
const ROUNDS = 7;
const WARM_UP_ROUNDS = 3;
const CALLS_PER_ROUND = 5;
const TIMEOUT_MS = 60_000;
const AT_MOST_THREE_TIMES: Target = { kind: "atMost", ratio: 3 };

/** Measures the server's CPU time for a log and an undo, with and without other keys' changes in the history. */
export const log: Part = {
  name: "log",
  run: async (context: PartContext): Promise<PartReport> => {
    const { workspace, quick, progress } = context;
    await prepareSundial(workspace);
    const many = quick ? MANY_IF_QUICK : MANY;
    const quiet = await Server.start(workspace, "quiet");
    const busy = await Server.start(workspace, "busy");
    const compare = (tasks: readonly Task[], target?: Target): Promise<Comparison[]> =>
      compareTasks(context, tasks, { busy, quiet }, target);
    try {
      progress("log: writing the keys");
      await quiet.deploy();
      await busy.deploy();
      await quiet.putKeys(CONFIG_KEYS, broadKey);
      await busy.putKeys(many, broadKey);
      const active = await compare([shortLog("of the whole store"), shortLog("of a broad prefix", "broad/")]);
      progress("log: writing the heartbeats");
      await busy.writeHeartbeats(many);
      progress("log: measuring");
      const narrow = await compare(NARROW_TASKS, AT_MOST_THREE_TIMES);
      const inactive = await compare([shortLog("of a broad prefix, after the heartbeats", "broad/")]);
      const count = many.toLocaleString("en-US");
      return {
        comparisons: [...narrow, ...active, ...inactive],
        measured: [
          `one server's CPU time per command, with ${count} keys in the broad prefix and then ${count} heartbeats`,
          `the quiet server has no heartbeats, and ${CONFIG_KEYS} keys in that prefix`,
        ],
        missing: [],
      };
    } finally {
      await Promise.all([quiet.stop(), busy.stop()]);
    }
  },
};

interface Task {
  readonly name: string;
  /** Rejects if the result is wrong. */
  readonly run: (server: Server) => Promise<void>;
}

const NARROW_TASKS: readonly Task[] = [
  { name: "log --prefix, 100 keys", run: (server) => server.command("log --prefix cfg/", 2 * CONFIG_KEYS) },
  { name: "GET /v1/log, first page", run: (server) => server.get("log?prefix=cfg/&since=1h", "entries", 2) },
  {
    name: "rollback --undo, 100 keys",
    run: (server) =>
      server.command(`rollback --prefix cfg/ --undo ${server.configRevision} --dry-run`, CONFIG_KEYS + 1),
  },
  {
    name: "GET /v1/undo, 100 keys",
    run: (server) =>
      server.get(`undo?prefix=cfg/&revision=${server.configRevision}`, "restored", CONFIG_KEYS),
  },
  {
    name: "rollback --undo, 2 keys around the heartbeats",
    run: (server) => server.command(`rollback --undo ${server.appRevision} --dry-run`, 3),
  },
];

/** Returns the task that lists ten revisions. Each of the last ten has changed one key. */
function shortLog(name: string, prefix?: string): Task {
  const selection = prefix === undefined ? "" : ` --prefix ${prefix}`;
  return { name: `log -n 10 ${name}`, run: (server) => server.command(`log -n 10${selection}`, 10) };
}

/** Returns distinct keys in a scattered order, so that the order of the writes does not help the key index. */
function broadKey(at: number): string {
  return `broad/${(Math.imul(at, 0x9e37_79b1) >>> 0).toString(16)}`;
}

async function compareTasks(
  { quick }: PartContext,
  tasks: readonly Task[],
  { busy, quiet }: { readonly busy: Server; readonly quiet: Server },
  target: Target | undefined,
): Promise<Comparison[]> {
  const comparisons: Comparison[] = [];
  const rounds = quick ? 1 : ROUNDS;
  for (const task of tasks) {
    const sundial: number[] = [];
    const peer: number[] = [];
    for (let round = 0; round < WARM_UP_ROUNDS + rounds; round++) {
      sundial.push(await busy.cpuMsOf(task));
      peer.push(await quiet.cpuMsOf(task));
    }
    const measured = { sundial: sundial.slice(-rounds), peer: peer.slice(-rounds) };
    comparisons.push({ benchmark: task.name, unit: "ms", ...measured, peerName: "quiet", target });
  }
  return comparisons;
}

/** A cluster of one server, with the HTTP API. */
class Server {
  /** The last revisions that changed the keys under `cfg/`, and the two keys around the heartbeats. */
  configRevision = 0;
  appRevision = 0;
  private readonly server: RealServer;
  private readonly httpPort: number;
  private readonly kv: KvClient;

  static async start(workspace: Workspace, name: string): Promise<Server> {
    const [port, httpPort] = await freePorts(2);
    const flags = [`--http=${httpPort}`, "--http-data"];
    const server = new RealServer({ id: 1, port: port!, flags, ...workspace.placeFor(`log-${name}`) });
    server.start();
    return new Server(server, httpPort!);
  }

  private constructor(server: RealServer, httpPort: number) {
    this.server = server;
    this.httpPort = httpPort;
    this.kv = new KvClient({ servers: [server.address], timeoutMs: TIMEOUT_MS });
  }

  /** Writes two versions of the configuration. */
  async deploy(): Promise<void> {
    for (const value of ["good", "bad"]) {
      const config = this.kv.txn();
      for (let at = 0; at < CONFIG_KEYS; at++) config.put(`cfg/${at}`, value);
      this.configRevision = (await config.commit()).revision;
      const app = this.kv.txn().put("app/config", value).put("app/port", value);
      this.appRevision = (await app.commit()).revision;
    }
  }

  writeHeartbeats(count: number): Promise<void> {
    return this.putKeys(count, (at) => `app/instances/${at % KV_OPS_MAX}`);
  }

  /** Writes keys in full transactions, and the last eleven one by one. */
  async putKeys(count: number, keyOf: (at: number) => string): Promise<void> {
    const inBulk = count - 11;
    for (let first = 0; first < inBulk; first += KV_OPS_MAX) {
      const txn = this.kv.txn();
      for (let at = first; at < Math.min(inBulk, first + KV_OPS_MAX); at++) txn.put(keyOf(at), "alive");
      await txn.commit();
    }
    for (let at = inBulk; at < count; at++) await this.kv.put(keyOf(at), "alive");
  }

  async cpuMsOf(task: Task): Promise<number> {
    const beforeMs = exactCpuMs(this.server.pid);
    for (let call = 0; call < CALLS_PER_ROUND; call++) await task.run(this);
    return (exactCpuMs(this.server.pid) - beforeMs) / CALLS_PER_ROUND;
  }

  /** Runs `kv_client` in this process, so that the server's idle time during a program's startup is not counted. */
  async command(line: string, expectedLines: number): Promise<void> {
    const printed = { stdout: "", stderr: "" };
    const outputTo = (stream: keyof typeof printed): ProcessIo["stdout"] => ({
      isTerminal: false,
      write: async (data) => {
        printed[stream] += Buffer.from(data).toString();
      },
    });
    const io: ProcessIo = {
      stdout: outputTo("stdout"),
      stderr: outputTo("stderr"),
      stdin: async function* () {},
      orInterrupted: (wait) => wait,
    };
    const exitCode = await runClient(
      ["node", "kv_client", `--server=${this.server.address}`, ...line.split(" ")],
      {
        io,
      },
    );
    const lines = printed.stdout.split("\n").length - 1;
    if (exitCode !== 0 || lines !== expectedLines)
      throw new Error(
        `${line} exited with ${exitCode} after ${lines} of ${expectedLines} lines: ${printed.stderr}`,
      );
  }

  /** Makes one HTTP request, and checks the length of a list in its response. */
  async get(path: string, list: string, expectedLength: number): Promise<void> {
    const text = await (await fetch(`http://localhost:${this.httpPort}/v1/${path}`)).text();
    if (JSON.parse(text)[list]?.length !== expectedLength)
      throw new Error(`${path} did not return ${expectedLength} items in "${list}": ${text}`);
  }

  async stop(): Promise<void> {
    this.kv.close();
    await this.server.kill("SIGKILL");
  }
}

/** Processes of a fuzz run, and what they are asked for. */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { basename } from "node:path";
import { fileURLToPath } from "node:url";
import { loaderFlags } from "../../support/loader-flags.ts";

// biome-ignore lint/suspicious/noExplicitAny: each worker has functions of its own
export type WorkerFunctions = Readonly<Record<string, (argument: any) => unknown>>;

interface Question {
  readonly id: number;
  readonly name: string;
  readonly argument: unknown;
}

type Message =
  | { readonly id: number; readonly answer: unknown }
  | { readonly id: number; readonly error: string }
  /** Something went wrong that nobody asked for. */
  | { readonly fault: string };

interface Waiting {
  resolve(answer: unknown): void;
  reject(error: Error): void;
}

const STDERR_KEPT = 16 * 1024;

/** A process that runs a module, and ends with this process at the latest. */
export class Worker<Functions extends WorkerFunctions> {
  /** What the process has reported that should not be, its end included if it was not told to. */
  readonly faults: string[] = [];
  private readonly child: ChildProcess;
  private readonly waiting = new Map<number, Waiting>();
  private readonly ended: Promise<void>;
  private nextId = 1;
  private isStopping = false;
  private stderr = "";

  constructor(module: URL, nodeFlags: readonly string[] = []) {
    this.child = fork(fileURLToPath(module), {
      execArgv: [...loaderFlags(module), ...nodeFlags],
      stdio: ["ignore", "ignore", "pipe", "ipc"],
    });
    this.child.stderr!.setEncoding("utf8").on("data", (text: string) => {
      this.stderr = (this.stderr + text).slice(-STDERR_KEPT);
    });
    this.child.on("message", (message: Message) => this.receive(message));
    // Not "close", which waits for the channel as well, and in vain where this side has closed it.
    const exited = once(this.child, "exit") as Promise<[number | null, NodeJS.Signals | null]>;
    this.ended = Promise.all([exited, once(this.child.stderr!, "close")]).then(([[code, signal]]) => {
      this.over(`${basename(module.pathname)} has ended (${signal ?? `exit ${code}`})`, code === 0);
    });
  }

  get pid(): number {
    if (this.child.pid === undefined) throw new Error("the process did not start");
    return this.child.pid;
  }

  /** Has the process do what it calls `name`. */
  call<Name extends keyof Functions & string>(
    name: Name,
    argument: Parameters<Functions[Name]>[0],
  ): Promise<Awaited<ReturnType<Functions[Name]>>> {
    const id = this.nextId++;
    return new Promise((resolve, reject) => {
      this.waiting.set(id, { resolve: resolve as Waiting["resolve"], reject });
      const question: Question = { id, name, argument };
      this.child.send(question, (error) => {
        if (error !== null && this.waiting.delete(id)) reject(error);
      });
    });
  }

  /** Ends the process, in good order: it must have nothing more to do. */
  async stop(): Promise<void> {
    this.isStopping = true;
    if (this.child.connected) this.child.disconnect();
    await this.ended;
  }

  private receive(message: Message): void {
    if ("fault" in message) {
      this.faults.push(message.fault);
      return;
    }
    const waiting = this.waiting.get(message.id);
    this.waiting.delete(message.id);
    if ("error" in message) waiting?.reject(new Error(message.error));
    else waiting?.resolve(message.answer);
  }

  private over(what: string, isInOrder: boolean): void {
    if (!this.isStopping || !isInOrder) this.faults.push(`${what}\n${this.stderr}`.trimEnd());
    for (const { reject } of this.waiting.values()) reject(new Error(what));
    this.waiting.clear();
  }
}

/** In a worker: does what the parent asks for, and ends with it. */
export function serveParent(functions: WorkerFunctions): void {
  process.on("message", ({ id, name, argument }: Question) => {
    const send = (message: Message): void => void process.send?.(message);
    Promise.resolve()
      .then(() => functions[name]!(argument))
      .then((answer) => send({ id, answer }))
      .catch((error: unknown) => send({ id, error: textOf(error) }));
  });
  process.once("disconnect", () => process.exit());
}

/** In a worker: tells the parent of everything that nobody has caught. */
export function reportFaults(): void {
  process.on("uncaughtException", (error, origin) => fault(`${origin}: ${textOf(error)}`));
  process.on("warning", (warning) => fault(`warning: ${textOf(warning)}`));
}

/** In a worker: tells the parent of something that should not be. */
export function fault(text: string): void {
  const message: Message = { fault: text };
  process.send?.(message);
}

function textOf(error: unknown): string {
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}

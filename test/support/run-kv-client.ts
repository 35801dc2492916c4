import type { Output, ProcessIo } from "../../src/cli/kv-client/command-io.ts";
import { runClient } from "../../src/cli/kv-client/program.ts";
import type { TransportFactory } from "../../src/kv/client/client-world.ts";

/** The servers that a command calls, such as a `FakeCluster`, a `LocalServer` or a `RealCluster`. */
export interface Servers {
  readonly addresses: readonly string[];
  /** Defaults to TCP. */
  readonly transport?: TransportFactory;
}

export interface CommandResult {
  readonly exitCode: number;
  readonly stdout: string;
  readonly stderr: string;
  /** What went to stdout, as bytes. */
  readonly stdoutBytes: Buffer;
}

export interface RunOptions {
  readonly stdin?: string | Uint8Array | Promise<string>;
  /** Stdout and stderr are a terminal. */
  readonly isTerminal?: boolean;
  /** Whether the command gets no server addresses. */
  readonly isAlone?: boolean;
  /** Sees what is printed, as soon as it is. */
  readonly onOutput?: (text: string) => void;
  /** Replacements for the captured streams. */
  readonly stdout?: Output;
  readonly stderr?: Output;
  /** Interrupts the command when it resolves, as Ctrl-C does. Default: never. */
  readonly interrupt?: Promise<void>;
}

/** Runs `kv_client` with `args` in this process, against the servers of `cluster`, all of which it is told of. */
export async function runKvClient(
  cluster: Servers,
  args: readonly string[],
  options: RunOptions = {},
): Promise<CommandResult> {
  const stdout = new CapturedOutput(options.isTerminal === true, options.onOutput);
  const stderr = new CapturedOutput(options.isTerminal === true);
  const { interrupt = new Promise<never>(() => {}) } = options;
  const io: ProcessIo = {
    stdout: options.stdout ?? stdout,
    stderr: options.stderr ?? stderr,
    stdin: () => oneChunk(options.stdin),
    orInterrupted: (wait) => Promise.race([wait, interrupt.then(() => undefined)]),
  };
  const isTold = options.isAlone !== true && !args.some((arg) => arg.startsWith("--server"));
  const server = !isTold ? [] : [`--server=${cluster.addresses.join(",")}`];
  const argv = ["node", "kv_client", ...server, ...args];
  const exitCode = await runClient(argv, { io, ...(cluster.transport && { transport: cluster.transport }) });
  return { exitCode, stdout: stdout.text, stderr: stderr.text, stdoutBytes: stdout.bytes };
}

class CapturedOutput implements Output {
  readonly isTerminal: boolean;
  private readonly chunks: Buffer[] = [];
  private readonly onOutput: (text: string) => void;

  constructor(isTerminal: boolean, onOutput: (text: string) => void = () => {}) {
    this.isTerminal = isTerminal;
    this.onOutput = onOutput;
  }

  get bytes(): Buffer {
    return Buffer.concat(this.chunks);
  }

  get text(): string {
    return this.bytes.toString();
  }

  async write(data: string | Uint8Array): Promise<void> {
    this.chunks.push(Buffer.from(data));
    this.onOutput(this.text);
  }
}

async function* oneChunk(input: RunOptions["stdin"] = ""): AsyncGenerator<Uint8Array> {
  yield Buffer.from(await input);
}

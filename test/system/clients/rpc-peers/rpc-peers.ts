/**
 * Builds and runs `peer.py` and `peer.go`, which have the same commands:
 *
 * - `serve [NAME=VALUE…]` serves all programs, and prints its TCP and UDP port. With any option but `host`, it decodes
 *   strictly and limits records to 4 MiB, as `RpcServer` does.
 * - `serve-each-transport` runs one server for TCP and a second one for UDP.
 * - `add`, `boot-time`, `batch` and `add-after-timeout` make calls, and print each result or error.
 */
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import type { HostPort } from "../../../../src/oncrpc/index.ts";
import { compile, Source } from "../../../../src/rpcgen/index.ts";
import { ROOT, type RunningProgram, start } from "../../../support/child-programs.ts";
import { eventually, HopelessError } from "../../../support/eventually.ts";
import {
  GO_CLIENT,
  goCommand,
  lackOfGo,
  lackOfPython,
  pythonCommand,
  succeed,
} from "../../../support/languages.ts";
import { lackOf } from "../../../support/needs.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";
import { missingCPackages } from "../../../support/stock-rpcgen.ts";

const HERE = join(ROOT, "test/system/clients/rpc-peers");
const FILES = [
  join(HERE, "probe.x"),
  join(ROOT, "examples/calculator/calc.x"),
  join(ROOT, "test/support/gauntlet/gauntlet.x"),
  join(ROOT, "test/system/interop/c/twin.x"),
  join(ROOT, "test/system/clients/stubs/awkward.x"),
  "/usr/include/rpcsvc/rstat.x",
];

export interface RunningPeer {
  readonly program: RunningProgram;
  readonly tcp: HostPort;
  readonly udp: HostPort;
}

export class RpcPeer {
  readonly language: "python" | "go";
  readonly lack: string | undefined;
  /** The generated code and the peer's source, after `command` has resolved. */
  readonly directory: string = scratchDirectory();
  private built: Promise<string[]> | undefined;

  constructor(language: "python" | "go", lack: string | undefined) {
    this.language = language;
    this.lack = lack ?? lackOf(missingCPackages());
  }

  command(): Promise<string[]> {
    this.built ??= this.build();
    return this.built;
  }

  /** Runs a client command, and returns the lines that it printed. */
  async ask(...args: string[]): Promise<string[]> {
    return (await succeed([...(await this.command()), ...args])).trimEnd().split("\n");
  }

  /** Runs a test while a server command runs. `wrapper` is the beginning of a command that starts the server. */
  async serving(
    args: readonly string[],
    use: (server: RunningPeer) => Promise<void>,
    wrapper: readonly string[] = [],
  ): Promise<void> {
    const program = start([...wrapper, ...(await this.command()), ...args]);
    try {
      const [, tcp, udp] = await eventually("the server prints its ports", () => {
        if (program.process.exitCode !== null) throw new HopelessError(program.stderr());
        return /^(\d+) (\d+)\n/.exec(program.stdout()) ?? undefined;
      });
      const host = "127.0.0.1";
      await use({ program, tcp: { host, port: Number(tcp) }, udp: { host, port: Number(udp) } });
    } finally {
      program.process.kill("SIGKILL");
      await program.ended;
    }
  }

  private async build(): Promise<string[]> {
    const { directory, language } = this;
    const isGo = language === "go";
    for (const file of FILES) {
      const name = basename(file, ".x");
      const code = compile(new Source(readFileSync(file, "utf8"), file), { target: language, server: true });
      if (isGo) mkdirSync(join(directory, name));
      writeFileSync(join(directory, isGo ? `${name}/${name}.go` : `${name}.py`), code);
    }
    const peer = isGo ? "peer.go" : "peer.py";
    copyFileSync(join(HERE, peer), join(directory, peer));
    if (!isGo) return pythonCommand(join(directory, peer));
    const runtime = `require sundial.example/kv v0.0.0\nreplace sundial.example/kv => ${GO_CLIENT}\n`;
    writeFileSync(join(directory, "go.mod"), `module peer\ngo 1.27\n${runtime}`);
    return goCommand(".", directory);
  }
}

export const PYTHON_PEER: RpcPeer = new RpcPeer("python", lackOfPython());
export const GO_PEER: RpcPeer = new RpcPeer("go", lackOfGo());
export const RPC_PEERS: readonly RpcPeer[] = [PYTHON_PEER, GO_PEER];

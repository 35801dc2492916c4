/** A running server of spec.x, and the raw messages with which a scenario calls it. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import type { HostPort } from "../../../../src/oncrpc/index.ts";
import { concat, hex, words } from "../../../support/bytes.ts";
import { type RunningProgram, start } from "../../../support/child-programs.ts";
import { eventually } from "../../../support/eventually.ts";
import { succeed } from "../../../support/languages.ts";
import { RawDatagrams } from "../../../support/raw-datagrams.ts";
import { RawPeer, record } from "../../../support/raw-peer.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";
import { until } from "../../../support/until.ts";
import { SPEC, SPEC_HOLD, SPEC_V1 } from "./gen/spec.ts";
import { commandOf, type Language, type SpecOptions } from "./implementations.ts";

export type Client = RawPeer | RawDatagrams;

export function call({ proc }: { readonly proc: number }, ...args: Uint8Array[]): Uint8Array {
  return concat(words(7, 0, 2, SPEC, SPEC_V1, proc, 0, 0, 0, 0), ...args);
}

/** A reply with MSG_ACCEPTED and this `accept_stat`. */
export function accepted(status: number, ...rest: number[]): Uint8Array {
  return words(7, 1, 0, 0, 0, status, ...rest);
}

export function success(...result: number[]): Uint8Array {
  return accepted(0, ...result);
}

export function opaque(data: Uint8Array): Uint8Array {
  return concat(words(data.length), data, new Uint8Array(-data.length & 3));
}

export function send(client: Client, message: Uint8Array): void {
  client.send(client instanceof RawPeer ? record(message) : message);
}

export async function expectReply(client: Client, message: Uint8Array, reply: Uint8Array): Promise<void> {
  assert.is(hex(await client.exchange(message)), hex(reply), `the reply to ${hex(message.subarray(0, 48))}`);
}

export async function expectFirstReply(client: Client, reply: Uint8Array): Promise<void> {
  assert.is(hex((await client.receive(1))[0]!), hex(reply));
}

export function ping(client: Client): Promise<void> {
  return expectReply(client, call({ proc: 0 }), success());
}

export class SpecServer {
  readonly language: Language;
  readonly program: RunningProgram;
  readonly tcp: HostPort;
  readonly udp: HostPort;
  /** The file for which SPEC_HOLD waits. */
  readonly releasePath: string = join(scratchDirectory(), "released");
  private readonly clients: Client[] = [];

  /**
   * @param wrapper  the beginning of a command that starts the server
   * @param root  the build to use instead of this checkout's source
   */
  static async start(
    language: Language,
    options: SpecOptions,
    wrapper: readonly string[],
    root?: string,
  ): Promise<SpecServer> {
    const args = Object.entries(options).map(([name, value]) => `${name}=${value}`);
    const program = start([...wrapper, ...(await commandOf(language, root)), "serve", ...args]);
    await until(
      () => program.stdout().includes("\n") || program.process.exitCode !== null,
      "the server started",
    );
    assert.is(program.process.exitCode, null, program.stderr());
    return new SpecServer(language, program);
  }

  private constructor(language: Language, program: RunningProgram) {
    this.language = language;
    this.program = program;
    const [tcp, udp] = program.stdout().split(" ");
    this.tcp = { host: "127.0.0.1", port: Number(tcp) };
    this.udp = { host: "127.0.0.1", port: Number(udp) };
  }

  async connect(readAtOnce?: boolean): Promise<RawPeer> {
    const client = await RawPeer.connect(this.tcp, readAtOnce);
    this.clients.push(client);
    return client;
  }

  /** Opens connections one after another, and waits until each has been accepted. */
  async connectMany(count: number): Promise<RawPeer[]> {
    const clients: RawPeer[] = [];
    while (clients.length < count) {
      const client = await this.connect();
      await ping(client);
      client.messages.length = 0;
      clients.push(client);
    }
    return clients;
  }

  async datagrams(sourcePort?: number): Promise<RawDatagrams> {
    const client = await RawDatagrams.open(this.udp, this.udp.host, sourcePort);
    this.clients.push(client);
    return client;
  }

  async bothTransports(): Promise<[RawPeer, RawDatagrams]> {
    return [await this.connect(), await this.datagrams()];
  }

  /** Starts a call that runs until `release`, and returns its connection. */
  async hold(): Promise<RawPeer> {
    const client = await this.connect();
    send(client, call(SPEC_HOLD, opaque(Buffer.from(this.releasePath))));
    await until(() => this.program.stdout().includes("holding"), "the handler runs");
    return client;
  }

  release(): void {
    writeFileSync(this.releasePath, "");
  }

  /** Sends SIGTERM, and waits until the signal has arrived. */
  beginStop(): Promise<void> {
    const { process, pid } = this.program;
    process.kill("SIGTERM");
    return until(
      () => /^ShdPnd:\s*0+$/m.test(readFileSync(`/proc/${pid}/status`, "utf8")),
      "the signal arrives",
    );
  }

  logs(pattern: RegExp): Promise<void> {
    return until(() => pattern.test(this.program.stderr()), `the server logs ${pattern}`);
  }

  /** The kernel's list of the server's established connections, with their queues and timers. */
  sockets(): Promise<string> {
    return succeed(["ss", "-Htno", "state", "established", `sport = :${this.tcp.port}`]);
  }

  /** Waits until the server's input queues are the same twice in a row. */
  async untilReadingStops(): Promise<void> {
    let queues: string | undefined;
    await eventually("the server stops reading", async () => {
      const before = queues;
      queues = String((await this.sockets()).match(/^\d+/gm));
      return queues === before || undefined;
    });
  }

  async destroy(): Promise<void> {
    for (const client of this.clients) client.destroy();
    this.program.process.kill("SIGKILL");
    await this.program.ended;
  }
}

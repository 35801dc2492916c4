/** A fuzz run: a server in a process of its own, mutated calls to it from this one, and an honest client beside them. */
import { constants, setPriority } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../../support/eventually.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { loopback, trusted } from "../../support/tls-echo.ts";
import { datagramWay } from "./datagram-lane.ts";
import { fuzzCase } from "./fuzz-case.ts";
import type { FuzzServerFunctions, ServerMeasure, ServerPlaces } from "./fuzz-server.ts";
import type { HonestCount, HonestFunctions, HonestTarget } from "./honest-client.ts";
import type { Way } from "./lane.ts";
import type { Defect } from "./planted-defects.ts";
import { streamWay } from "./stream-lane.ts";
import { Tally } from "./tally.ts";
import { Wire } from "./wire.ts";
import { Worker } from "./worker.ts";

export const TRANSPORTS = ["tcp", "unix", "udp", "tls"] as const;
export type Transport = (typeof TRANSPORTS)[number];

export interface FuzzOptions {
  readonly seed: number;
  /** The first case, and how many. */
  readonly first: number;
  readonly count: number;
  /** In so many parts, between which it is measured what the server holds. */
  readonly rounds: number;
  readonly over: Transport;
  /** Cases a second; undefined: as many as can be. */
  readonly ratePerSecond?: number;
  /** Connections at a time. */
  readonly lanes: number;
  /** So long the server may take for an answer. */
  readonly patienceMs: number;
  readonly honest: HonestOptions | undefined;
  /** This process takes only the processor time that others leave: who attacks a server brings a machine. Default: no. */
  readonly yields?: boolean;
  readonly defect?: Defect;
  /** Told now and then how far it is. */
  readonly onProgress?: (tally: Tally, serverPid: number) => void;
}

export interface HonestOptions {
  readonly inFlight: number;
  readonly ratePerSecond?: number;
  /** So long it is measured with nobody beside it, before the rounds and after each; 0: not at all. */
  readonly aloneMs: number;
}

/** So many calls in so many seconds. */
export interface Pace {
  calls: number;
  seconds: number;
}

/** How the honest client fared, with the fuzzer beside it and alone. */
export interface HonestReport extends HonestCount {
  readonly beside: Pace;
  readonly alone: Pace;
}

export interface FuzzReport {
  readonly tally: Tally;
  /** How long the rounds took. */
  readonly seconds: number;
  /** After the warm-up, and after each round. */
  readonly measures: readonly ServerMeasure[];
  readonly honest: HonestReport | undefined;
  /** All that was wrong, a text each. */
  readonly problems: readonly string[];
}

/** Cases before the memory is measured for the first time: code and pools have to grow first. */
const WARM_UP_CASES = 20_000;
const WARM_UP_PART = 4;
const PROGRESS_MS = 10_000;
/** What may be there more at the end than after the warm-up; the allocator keeps some of what it was given back. */
const LIVE_SLACK_BYTES = 6 * 1024 * 1024;
const RESIDENT_SLACK_BYTES = 64 * 1024 * 1024;

export async function runFuzz(options: FuzzOptions): Promise<FuzzReport> {
  const server = new Worker<FuzzServerFunctions>(new URL("fuzz-server.ts", import.meta.url), ["--expose-gc"]);
  const client =
    options.honest === undefined
      ? undefined
      : new Worker<HonestFunctions>(new URL("honest-client.ts", import.meta.url));
  // Not before they have begun, or they would be as modest.
  if (options.yields === true) setPriority(constants.priority.PRIORITY_LOW);
  try {
    return await new FuzzRun(options, server, client).run();
  } finally {
    await Promise.all([server.stop(), client?.stop()]);
  }
}

class FuzzRun {
  private readonly options: FuzzOptions;
  private readonly server: Worker<FuzzServerFunctions>;
  private readonly client: Worker<HonestFunctions> | undefined;
  private readonly tally: Tally;
  private readonly beside: Pace = { calls: 0, seconds: 0 };
  private readonly alone: Pace = { calls: 0, seconds: 0 };

  constructor(
    options: FuzzOptions,
    server: Worker<FuzzServerFunctions>,
    client: Worker<HonestFunctions> | undefined,
  ) {
    this.options = options;
    this.tally = new Tally(options.over);
    this.server = server;
    this.client = client;
  }

  async run(): Promise<FuzzReport> {
    const { options, server, client, tally } = this;
    const unixPath = join(scratchDirectory(), "server");
    const places = await server.call("start", {
      unixPath,
      isUdp: options.over === "udp",
      tls: options.over === "tls" ? tlsIdentity() : undefined,
      defect: options.defect,
    });
    await this.startHonest(places);
    const way = wayTo(options.over, places);
    const warmUp = Math.min(WARM_UP_CASES, Math.ceil(options.count / WARM_UP_PART));
    await this.play(way, options.first, warmUp);
    const measures = [await this.measure()];
    await this.honestAlone();
    for (let round = 0; round < options.rounds; round++) {
      const at = (i: number): number => warmUp + Math.floor(((options.count - warmUp) * i) / options.rounds);
      await this.honestBeside(() => this.play(way, options.first + at(round), at(round + 1) - at(round)));
      measures.push(await this.measure());
      await this.honestAlone();
    }
    const honest = await client?.call("stop", undefined);
    await server.call("stop", undefined).catch(() => undefined);
    const problems = [
      ...tally.problems,
      ...server.faults.map((text) => `server: ${text}`),
      ...(client?.faults ?? []).map((text) => `honest client: ${text}`),
      ...(honest?.failures ?? []),
      // With calls still under way there is nothing to compare.
      ...(tally.problems.length > 0 ? [] : growth(measures[0]!, measures.at(-1)!)),
    ];
    const { beside, alone } = this;
    return {
      tally,
      seconds: beside.seconds,
      measures,
      honest: honest && { ...honest, beside, alone },
      problems,
    };
  }

  /** Plays cases on all lanes, at the rate that is asked for, until they are done or enough is wrong. */
  private async play(way: Way, first: number, count: number): Promise<void> {
    const { seed, lanes, ratePerSecond, patienceMs, onProgress } = this.options;
    const startMs = performance.now();
    let begun = 0;
    const loop = async (): Promise<void> => {
      const lane = way.newLane(patienceMs);
      while (begun < count && !this.isHopeless) {
        const number = begun++;
        if (ratePerSecond !== undefined) {
          const waitMs = startMs + (number * 1000) / ratePerSecond - performance.now();
          if (waitMs > 1) await sleep(waitMs);
        }
        const one = fuzzCase(seed, first + number);
        this.tally.add(one, await lane.play(one));
      }
      lane.close();
    };
    const timer = setInterval(() => onProgress?.(this.tally, this.server.pid), PROGRESS_MS);
    try {
      await Promise.all(Array.from({ length: lanes }, loop));
    } finally {
      clearInterval(timer);
    }
  }

  private get isHopeless(): boolean {
    return this.tally.hasEnough || this.server.faults.length > 0;
  }

  /** What the server holds when only the honest client is connected. */
  private async measure(): Promise<ServerMeasure> {
    const { server } = this;
    if (this.tally.problems.length > 0) return server.call("measure", undefined);
    const honest = this.client === undefined || this.options.over === "udp" ? 0 : 1;
    await eventually("the connections are closed", async () => {
      const { connections } = await server.call("stats", undefined);
      return connections === honest ? true : undefined;
    });
    return server.call("measure", undefined);
  }

  private async startHonest(places: ServerPlaces): Promise<void> {
    const { honest, over } = this.options;
    if (honest === undefined) return;
    const { inFlight, ratePerSecond } = honest;
    await this.client?.call("start", { target: honestTarget(over, places), inFlight, ratePerSecond });
  }

  private async honestCalls(): Promise<number> {
    return (await this.client?.call("count", undefined))?.calls ?? 0;
  }

  /** Counts what the honest client does with nobody beside it. */
  private async honestAlone(): Promise<void> {
    const aloneMs = this.options.honest?.aloneMs ?? 0;
    if (aloneMs > 0) await this.count(this.alone, () => sleep(aloneMs));
  }

  private async honestBeside(fuzz: () => Promise<void>): Promise<void> {
    await this.count(this.beside, fuzz);
  }

  private async count(pace: Pace, during: () => Promise<void>): Promise<void> {
    const [startMs, before] = [performance.now(), await this.honestCalls()];
    await during();
    pace.calls += (await this.honestCalls()) - before;
    pace.seconds += (performance.now() - startMs) / 1000;
  }
}

function wayTo(over: Transport, { tcp, unixPath, udp }: ServerPlaces): Way {
  const to = { host: tcp.host, port: tcp.port };
  switch (over) {
    case "tcp":
      return streamWay(over, () => Wire.open(to));
    case "unix":
      return streamWay(over, () => Wire.open({ path: unixPath! }));
    case "tls":
      return streamWay(over, () => Wire.openTls(to), { isTls: true });
    case "udp":
      return datagramWay(udp!);
  }
}

function honestTarget(over: Transport, { tcp, unixPath, udp }: ServerPlaces): HonestTarget {
  switch (over) {
    case "tcp":
      return { over, address: tcp };
    case "unix":
      return { over, path: unixPath! };
    case "tls":
      return { over, address: tcp, ca: trusted().cert };
    case "udp":
      return { over, address: udp! };
  }
}

/** What the server shows for itself. */
function tlsIdentity(): { cert: string; key: string } {
  const { cert, key } = loopback();
  return { cert, key };
}

/** What the server holds that it should have let go. */
function growth(before: ServerMeasure, after: ServerMeasure): string[] {
  const problems: string[] = [];
  const check = (what: string, was: number, is: number, slack: number): void => {
    if (is > was + slack) problems.push(`${what} grew from ${was} to ${is}`);
  };
  check("live bytes", before.liveBytes, after.liveBytes, LIVE_SLACK_BYTES);
  check("resident bytes", before.residentBytes, after.residentBytes, RESIDENT_SLACK_BYTES);
  check("open files", before.openFiles, after.openFiles, 0);
  return problems;
}

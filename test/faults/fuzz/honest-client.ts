/** Process: a client that makes valid calls, one after another, and checks what it gets. */
import { setTimeout as sleep } from "node:timers/promises";
import {
  type HostPort,
  RpcClient,
  RpcUdpClient,
  tcpTransport,
  tlsTransport,
  unixTransport,
} from "../../../src/oncrpc/index.ts";
import { decodeXdr, encodeXdr } from "../../../src/xdr/index.ts";
import {
  GAUNTLET,
  GAUNTLET_V2,
  type GauntletEverything,
  GauntletV2Client,
  gauntletEverythingCodec,
} from "../../support/gauntlet/gen/gauntlet.ts";
import { Chance } from "./chance.ts";
import { procedureNamed } from "./gauntlet-model.ts";
import { type Items, messageOf } from "./items.ts";
import { RandomItems } from "./random-items.ts";
import { readWhole } from "./validity.ts";
import { reportFaults, serveParent } from "./worker.ts";

/** Where the server is, and over what. */
export type HonestTarget =
  | { readonly over: "tcp" | "udp"; readonly address: HostPort }
  | { readonly over: "tls"; readonly address: HostPort; readonly ca: string }
  | { readonly over: "unix"; readonly path: string };

export interface HonestStart {
  readonly target: HonestTarget;
  /** Calls that wait at a time; the next one begins when one is answered. */
  readonly inFlight: number;
  /** Calls a second, at most; undefined: as many as it can. */
  readonly ratePerSecond: number | undefined;
}

export interface HonestCount {
  readonly calls: number;
  /** What went wrong: the first few. */
  readonly failures: readonly string[];
}

const VALUES = 32;
const FAILURES_KEPT = 5;

let calls = 0;
const failures: string[] = [];
let isStopping = false;
let loops: Promise<void>[] = [];
let rpc: RpcClient | RpcUdpClient | undefined;

/** Values of all kinds, but for numbers that are none, which need not come back as they were. */
function honestValues(): { value: GauntletEverything; bytes: Uint8Array }[] {
  const { args } = procedureNamed("GAUNTLET_EVERYTHING");
  const found: { value: GauntletEverything; bytes: Uint8Array }[] = [];
  for (let number = 0; found.length < VALUES; number++) {
    const items: Items = [];
    new RandomItems(items, "args", new Chance(0, number), Number.POSITIVE_INFINITY).put(args, "args");
    const bytes = messageOf(items);
    if (readWhole(args, bytes)?.length === 0)
      found.push({ value: decodeXdr(gauntletEverythingCodec, bytes), bytes });
  }
  return found;
}

function clientOf(target: HonestTarget): RpcClient | RpcUdpClient {
  switch (target.over) {
    case "tcp":
      return new RpcClient(tcpTransport(target.address));
    case "tls": {
      const options = { prog: GAUNTLET, vers: GAUNTLET_V2, ca: target.ca };
      return new RpcClient(tlsTransport(target.address, options));
    }
    case "unix":
      return new RpcClient(unixTransport(target.path));
    case "udp":
      return new RpcUdpClient(target.address);
  }
}

const functions = {
  start({ target, inFlight, ratePerSecond }: HonestStart): void {
    rpc = clientOf(target);
    const client = new GauntletV2Client(rpc);
    const values = honestValues();
    const startMs = performance.now();
    let begun = 0;
    const loop = async (): Promise<void> => {
      while (!isStopping) {
        const number = begun++;
        const { value, bytes } = values[number % VALUES]!;
        if (ratePerSecond !== undefined) {
          const waitMs = startMs + (number * 1000) / ratePerSecond - performance.now();
          if (waitMs > 0) await sleep(waitMs);
        }
        try {
          const result = await client.everything(value);
          if (Buffer.compare(encodeXdr(gauntletEverythingCodec, result), bytes) !== 0)
            throw new Error("a wrong answer");
        } catch (error) {
          if (failures.length < FAILURES_KEPT)
            failures.push(`honest call ${number}: ${(error as Error).message}`);
        }
        calls += 1;
      }
    };
    loops = Array.from({ length: inFlight }, loop);
  },

  count(): HonestCount {
    return { calls, failures };
  },

  async stop(): Promise<HonestCount> {
    isStopping = true;
    await Promise.all(loops);
    rpc?.close();
    return { calls, failures };
  },
};

export type HonestFunctions = typeof functions;

reportFaults();
serveParent(functions);

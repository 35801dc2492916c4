/** Process: the server under test, which serves gauntlet.x and reports all that goes wrong in it. */
import { readdirSync } from "node:fs";
import { setImmediate as turn } from "node:timers/promises";
import {
  type HostPort,
  RpcProtocolError,
  RpcServer,
  type RpcServerStats,
  type ServerLimits,
} from "../../../src/oncrpc/index.ts";
import { gauntletServices } from "../../support/gauntlet/gauntlet-service.ts";
import { type Defect, withDefect } from "./planted-defects.ts";
import { fault, reportFaults, serveParent } from "./worker.ts";

export interface ServerStart {
  readonly unixPath?: string | undefined;
  readonly isUdp?: boolean | undefined;
  /** Offered to whoever asks. */
  readonly tls?: { readonly cert: string; readonly key: string } | undefined;
  readonly limits?: Partial<ServerLimits> | undefined;
  /** Something that the fuzzer has to find. */
  readonly defect?: Defect | undefined;
}

export interface ServerPlaces {
  readonly tcp: HostPort;
  readonly unixPath: string | undefined;
  readonly udp: HostPort | undefined;
}

/** What the server holds, after a collection of garbage. */
export interface ServerMeasure {
  readonly residentBytes: number;
  /** On the heap and outside of it. */
  readonly liveBytes: number;
  readonly openFiles: number;
  readonly stats: RpcServerStats;
}

let server: RpcServer | undefined;

function running(): RpcServer {
  if (server === undefined) throw new Error("the server was not started");
  return server;
}

const functions = {
  async start({ unixPath, isUdp, tls, limits, defect }: ServerStart): Promise<ServerPlaces> {
    server = new RpcServer({
      services: gauntletServices(),
      limits: limits ?? {},
      // The oracle judges arguments by RFC 4506, and expects valid arguments to come back unchanged.
      xdr: { allowAnyBool: false },
      onHandlerError: (error, { procedure }) => {
        // That one is told to fail, and a datagram holds only so much. Nothing else can go wrong.
        const isTooLarge = error instanceof RpcProtocolError && error.code === "RECORD_TOO_LARGE";
        if (procedure !== "GAUNTLET_FAIL" && !isTooLarge)
          fault(`${procedure} failed: ${(error as Error).stack}`);
      },
      onConnectionError: (error) => fault(`a connection failed: ${(error as Error).stack}`),
      // The fuzzer sends malformed calls on purpose.
      onDroppedCall: () => {},
      ...(tls === undefined ? {} : { tls }),
      ...withDefect(defect),
    });
    if (unixPath !== undefined) await server.listenUnix(unixPath);
    const udp = isUdp === true ? await server.listenUdp() : undefined;
    return { tcp: await server.listen(), unixPath, udp };
  },

  async measure(): Promise<ServerMeasure> {
    // What a finalizer lets go is only collected the next time.
    for (let i = 0; i < 3; i++) {
      globalThis.gc?.();
      await turn();
    }
    const { rss, heapUsed, external } = process.memoryUsage();
    return {
      residentBytes: rss,
      liveBytes: heapUsed + external,
      openFiles: readdirSync("/proc/self/fd").length,
      stats: running().stats,
    };
  },

  stats(): RpcServerStats {
    return running().stats;
  },

  async stop(): Promise<void> {
    await running().close();
  },
};

export type FuzzServerFunctions = typeof functions;

reportFaults();
serveParent(functions);

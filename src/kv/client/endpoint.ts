import { formatAddress, type HostPort, parseAddress } from "../../oncrpc/address.ts";
import { RpcTimeoutError } from "../../oncrpc/errors.ts";
import type { CallOptions } from "../../oncrpc/procedure.ts";
import { KV_NULL, KV_STATUS } from "../gen/kv.ts";
import { ArgumentError } from "./argument-error.ts";
import type { ClientWorld, ServerLink } from "./client-world.ts";
import { kindOf } from "./key-value-bytes.ts";

/** After this time without any answer, a server with calls to answer is asked whether it is alive. */
const SILENCE_MS = 500;
/** A server that does not answer even KV_NULL within this time hangs. */
const PROBE_TIMEOUT_MS = 1_000;
/** Calls that wait are silent anyway, so KV_NULL goes beside them. It may be late behind a large answer. */
const PING_TIMEOUT_MS = 250;

/** One server of the cluster, and the connection to it. */
export class Endpoint {
  /** `host:port` */
  readonly address: string;
  /** Calls that came back from it. */
  answers = 0;
  /** When the most recently completed call was sent and answered. Renewals and long polls do not count. */
  readonly lastCompleted: { sentMs: number; answeredMs: number } = {
    sentMs: Number.NEGATIVE_INFINITY,
    answeredMs: Number.NEGATIVE_INFINITY,
  };
  /** The cluster that has answered on the current connection; 0: there was no answer yet. */
  private met = 0;
  private asking: Promise<number> | undefined;
  private readonly server: HostPort;
  private readonly world: ClientWorld;
  private readonly isPatient: boolean;
  private client: ServerLink | undefined;
  private endWatch: (() => void) | undefined;
  private answersWhenWatched = 0;
  private probe: ServerLink | undefined;

  /** @param isPatient  calls may take long, so silence does not mean that the server hangs */
  constructor(server: HostPort, world: ClientWorld, isPatient: boolean = false) {
    this.address = formatAddress(server.host, server.port);
    this.server = server;
    this.world = world;
    this.isPatient = isPatient;
  }

  /** The same server, over a connection for calls that wait for something to happen. */
  patient(): Endpoint {
    return new Endpoint(this.server, this.world, true);
  }

  /**
   * The client of the server, to make a call at once; its connection is made with its first call.
   *
   * Calls in flight fail with `CLIENT_CLOSED` when the server is found to hang. It is then not waited for
   * until each of them times out: a majority that is missing takes a server longer to be sure of than a
   * client may wait for one that is dead.
   */
  get rpc(): ServerLink {
    this.client ??= this.newLink();
    this.endWatch ??= this.startWatch();
    return this.client;
  }

  /** Whether it was `cluster` that answered on the connection of now. */
  hasMet(cluster: number): boolean {
    return this.met === cluster && this.client?.connected === true;
  }

  /** Notes which cluster has answered. */
  heardOf(cluster: number): void {
    this.met = cluster;
  }

  /** Asks which cluster answers at the address; 0: none was formed yet. @throws RpcError (the promise) */
  ask(options: CallOptions): Promise<number> {
    this.asking ??= this.askNow(options).finally(() => {
      this.asking = undefined;
    });
    return this.asking;
  }

  /**
   * A call over `rpc` timed out that began when there were `answersBefore`. If nothing has come back since,
   * the connection may lead nowhere, and TCP would take a quarter of an hour to notice: the next call gets a
   * new one.
   */
  timedOut(rpc: ServerLink, answersBefore: number): void {
    if (this.world.isInProcess === true) return;
    if (this.answers === answersBefore && this.client === rpc) this.giveUpConnection();
  }

  close(): void {
    this.endWatch?.();
    this.probe?.close();
    this.client?.close();
  }

  private async askNow(options: CallOptions): Promise<number> {
    const { header } = await this.rpc.call(KV_STATUS, undefined, options);
    this.answers += 1;
    return header.cluster;
  }

  private newLink(): ServerLink {
    return this.world.link(this.server, () => {
      this.met = 0;
    });
  }

  private giveUpConnection(): void {
    const { client } = this;
    this.client = undefined;
    client?.close();
  }

  /** Looks at the server every now and then, as long as there are calls in flight. */
  private startWatch(): () => void {
    this.answersWhenWatched = this.answers;
    return this.world.every(SILENCE_MS, () => this.watch());
  }

  private watch(): void {
    const { client } = this;
    if (client === undefined || client.callsInFlight === 0) {
      this.endWatch?.();
      this.endWatch = undefined;
    } else if (this.isPatient || this.answers === this.answersWhenWatched) {
      if (client.connected && this.probe === undefined)
        void (this.isPatient ? this.ping(client) : this.probeServer(client));
    } else {
      this.answersWhenWatched = this.answers;
    }
  }

  private async ping(client: ServerLink): Promise<void> {
    try {
      await client.call(KV_NULL, undefined, { timeoutMs: PING_TIMEOUT_MS });
    } catch (error) {
      if (error instanceof RpcTimeoutError && this.client === client && this.probe === undefined)
        await this.probeServer(client);
    }
  }

  /** Over a connection of its own: one with many calls in flight may not be read any further. */
  private async probeServer(suspect: ServerLink): Promise<void> {
    const probe = this.newLink();
    this.probe = probe;
    try {
      await probe.call(KV_NULL, undefined, { timeoutMs: PROBE_TIMEOUT_MS });
    } catch (error) {
      // Any other failure is something that this client's own connection will meet with too, if it is
      // serious.
      if (error instanceof RpcTimeoutError && this.client === suspect) this.giveUpConnection();
    } finally {
      this.probe = undefined;
      probe.close();
    }
  }
}

/**
 * The servers that a program names.
 * @throws TypeError, RangeError, RpcAddressError for what names none
 */
export function endpointsOf(servers: readonly string[], world: ClientWorld): Endpoint[] {
  if (!Array.isArray(servers))
    throw new TypeError(`servers must be an array, such as ["localhost:9001"]; got ${kindOf(servers)}`);
  if (servers.length === 0) throw new ArgumentError("servers must contain at least one address");
  return servers.map((text: unknown) => {
    if (typeof text === "string") return new Endpoint(parseAddress(text), world);
    throw new TypeError(`servers must contain strings, such as "localhost:9001"; got ${kindOf(text)}`);
  });
}

import { checkServerIdentity } from "node:tls";
import type { Client, ClientDuplexStream, Metadata, ServiceError } from "@grpc/grpc-js";
import type { Done__Output } from "../gen/etcd.ts";
import { KvStatus } from "../gen/kv.ts";
import type { Clock } from "../platform/ports.ts";
import { EtcdError, etcdErrorOf, isFromLearner, strayText } from "./errors.ts";
import { grpc, type Method } from "./protocol.ts";
import { ROTATING_SCHEME, ROTATION_OPTION } from "./rotating-resolver.ts";
import { traitsOf, type VersionTraits } from "./versions.ts";

/** The certificates and private key for connections to etcd, in PEM format. */
export interface EtcdTls {
  /** The CAs to trust. The default is Node's built-in list. */
  readonly ca?: Buffer | undefined;
  readonly cert?: Buffer | undefined;
  readonly key?: Buffer | undefined;
  /** Reads the files again. Returns undefined if they are unchanged or unusable. */
  readonly renewed?: () => EtcdTls | undefined;
}

/** The metadata and requirements that accompany a request. */
export interface Envelope {
  /** The authentication token, or an empty string if there is none. */
  readonly token: string;
  /** Makes a member without a leader reject the request immediately, and end a stream if it loses its leader. */
  readonly needsLeader: boolean;
  /** The id of the cluster that must respond. Only probes leave it out. */
  readonly cluster?: string | undefined;
}

const CHANNEL = {
  // Ping only every 10 seconds, because etcd disconnects a client that pings more often than every 5 seconds.
  "grpc.keepalive_time_ms": 10_000,
  // Give a ping plenty of time, because on a slow link it can queue behind a whole flow control window.
  "grpc.keepalive_timeout_ms": 20_000,
  // Give each channel its own TCP connection. By default, channels with equal options share one.
  "grpc.use_local_subchannel_pool": 1,
  "grpc.initial_reconnect_backoff_ms": 100,
  "grpc.max_reconnect_backoff_ms": 1_000,
  // Disable gRPC's own retries, because only `EtcdClient` knows whether a request is safe to retry.
  "grpc.enable_retries": 0,
  "grpc.enable_channelz": 0,
  "grpc.enable_http_proxy": 0,
  "grpc.service_config_disable_resolution": 1,
  "grpc.dns_min_time_between_resolutions_ms": 1_000,
  "grpc-node.flow_control_window": 4 << 20,
};

/**
 * A connection is replaced if a request times out after at least this long, and no other response arrived meanwhile.
 */
const DEAD_AFTER_MS = 2_000;
/** The shortest time between two attempts to reach another member at the same address. */
const SEEK_INTERVAL_MS = 2_000;

/** A connection to one member of etcd, which reconnects automatically. All methods fail with an `EtcdError`. */
export class EtcdConnection {
  readonly url: string;
  /** Increases whenever the TCP connection is lost. The next connection may reach another cluster or version. */
  generation = 0;
  /** Whether the member behind the current TCP connection is known to belong to the gateway's cluster. */
  isVerified = false;
  /** The capabilities of the member's etcd version. Valid while `isVerified` is true. */
  traits: VersionTraits = traitsOf("");
  private readonly createClient: () => Client;
  private readonly clock: Clock;
  private tls: EtcdTls;
  private client: Client;
  private responses = 0;
  private nextSeekMs = 0;
  private isClosed = false;

  constructor(url: string, tls: EtcdTls, clock: Clock, messageBytes: number) {
    this.url = url;
    this.clock = clock;
    this.tls = tls;
    let rotation = 0;
    this.createClient = () => clientOf(url, this.tls, messageBytes, rotation++);
    this.client = this.createClient();
    this.observe(this.client);
  }

  /** Marks the member as verified, unless the connection on which it was probed has been lost. */
  trust(generation: number, version: string): void {
    if (generation !== this.generation) return;
    this.isVerified = true;
    this.traits = traitsOf(version);
  }

  distrust(): void {
    this.isVerified = false;
  }

  /** Sends further requests over a new TCP connection. Requests in flight continue on the old connection. */
  reconnect(): void {
    if (this.isClosed) return;
    this.client.close();
    this.client = this.createClient();
    this.observe(this.client);
  }

  /** Reconnects, at a limited rate, in the hope that a load balancer or DNS name leads to a healthier member. */
  seekOtherMember(): void {
    const nowMs = this.clock.nowMs();
    if (nowMs < this.nextSeekMs) return;
    this.nextSeekMs = nowMs + SEEK_INTERVAL_MS;
    this.reconnect();
  }

  ask<Request, Response extends Done__Output>(
    method: Method<Request, Response>,
    request: Request,
    envelope: Envelope,
    timeoutMs: number,
  ): Promise<Response> {
    const { path, requestSerialize, responseDeserialize } = method;
    const options = { deadline: this.clock.timeOfDayMs() + timeoutMs };
    return new Promise((resolve, reject) => {
      this.requireUsable(envelope);
      const { client, responses } = this;
      client.makeUnaryRequest(
        path,
        requestSerialize,
        responseDeserialize,
        request,
        metadataOf(envelope),
        options,
        (error, response) => {
          if (error?.code !== grpc.status.DEADLINE_EXCEEDED) this.responses += 1;
          // Reconnect if the connection was silent for the whole request, because a firewall may have dropped it.
          else if (timeoutMs >= DEAD_AFTER_MS && responses === this.responses && client === this.client)
            this.reconnect();
          if (error?.code === grpc.status.UNAVAILABLE && !this.isVerified) this.useRenewedCertificates();
          const failure =
            error === null
              ? this.wrongCluster(response!, envelope)
              : this.noteFailure(error.details, envelope);
          if (failure === undefined) resolve(response!);
          else reject(failure);
        },
      );
    });
  }

  /**
   * Sends the requests on a stream, and yields responses until `signal` is aborted. Throws if the stream ends first.
   */
  async *stream<Request, Response extends Done__Output>(
    method: Method<Request, Response>,
    requests: readonly Request[],
    envelope: Envelope,
    signal: AbortSignal,
  ): AsyncGenerator<Response, void> {
    if (signal.aborted) return;
    this.requireUsable(envelope);
    const { path, requestSerialize, responseDeserialize } = method;
    const stream: ClientDuplexStream<Request, Response> = this.client.makeBidiStreamRequest(
      path,
      requestSerialize,
      responseDeserialize,
      metadataOf(envelope),
    );
    // Limit the stream's read-ahead through a private field, because grpc-js has no option for it. By default, it reads
    // 16 messages of any size ahead of a paused consumer.
    (stream as unknown as { _readableState: { highWaterMark: number } })._readableState.highWaterMark = 1;
    const cancel = (): void => stream.cancel();
    // Ignore the error that cancelling the stream emits after the loop below has stopped listening.
    stream.on("error", () => {});
    signal.addEventListener("abort", cancel);
    let details = "the stream has ended";
    try {
      for (const request of requests) stream.write(request);
      for await (const response of stream) {
        const failure = this.wrongCluster(response, envelope);
        if (failure !== undefined) throw failure;
        yield response;
      }
    } catch (error) {
      if (error instanceof EtcdError) throw error;
      details = (error as ServiceError).details ?? String(error);
    } finally {
      signal.removeEventListener("abort", cancel);
      cancel();
    }
    if (!signal.aborted) throw this.noteFailure(details, envelope);
  }

  close(): void {
    this.isClosed = true;
    this.client.close();
  }

  private noteFailure(details: string, { cluster }: Envelope): EtcdError {
    const error = etcdErrorOf(this.url, details);
    // Reconnect to find a better member, except during a status probe, which must finish on the connection where it
    // started.
    const isProbe = cluster === undefined;
    if (!isProbe && (error.code === "NO_LEADER" || isFromLearner(error))) this.seekOtherMember();
    return error;
  }

  /** Reconnects if the certificate files have changed, because an outdated certificate may have caused a failure. */
  private useRenewedCertificates(): void {
    const renewed = this.tls.renewed?.();
    if (renewed === undefined) return;
    this.tls = renewed;
    this.reconnect();
  }

  private observe(client: Client): void {
    const channel = client.getChannel();
    const state = channel.getConnectivityState(false);
    if (state === grpc.connectivityState.SHUTDOWN) return;
    channel.watchConnectivityState(state, Number.POSITIVE_INFINITY, () => {
      if (state === grpc.connectivityState.READY) {
        this.generation += 1;
        this.distrust();
      }
      this.observe(client);
    });
  }

  /**
   * Returns an error if a response comes from an unexpected cluster. Behind a proxy, the cluster can change while the
   * connection lasts. The proxy's own responses have no cluster id.
   */
  private wrongCluster({ header }: Done__Output, { cluster }: Envelope): EtcdError | undefined {
    const id = header?.clusterId ?? "0";
    if (cluster === undefined || id === cluster || id === "0") return undefined;
    this.distrust();
    return new EtcdError("NO_ANSWER", KvStatus.KV_UNAVAILABLE, strayText(this.url));
  }

  private requireUsable({ cluster }: Envelope): void {
    if (this.isClosed || (cluster !== undefined && !this.isVerified))
      throw new EtcdError("UNREACHABLE", KvStatus.KV_UNAVAILABLE, `the connection to ${this.url} is closed`);
  }
}

function clientOf(url: string, { ca, cert, key }: EtcdTls, messageBytes: number, rotation: number): Client {
  const options = {
    ...CHANNEL,
    [ROTATION_OPTION]: rotation,
    "grpc.max_receive_message_length": messageBytes,
  };
  const target = url.replace(/^https?:\/\//, `${ROTATING_SCHEME}:`);
  if (url.startsWith("http:")) return new grpc.Client(target, grpc.credentials.createInsecure(), options);
  const host = new URL(url).hostname.replace(/^\[|\]$/g, "");
  const credentials = grpc.credentials.createSsl(ca, key, cert, {
    checkServerIdentity: (_, certificate) => checkServerIdentity(host, certificate),
  });
  // Use a placeholder TLS server name for an IP address. grpc-js always sends a name, and RFC 6066
  // §3 forbids addresses.
  const name = /^[\d.]+$|:/.test(host) ? { "grpc.ssl_target_name_override": "etcd.invalid" } : {};
  return new grpc.Client(target, credentials, { ...options, ...name });
}

function metadataOf({ token, needsLeader }: Envelope): Metadata {
  const metadata = new grpc.Metadata();
  if (token !== "") metadata.set("token", token);
  if (needsLeader) metadata.set("hasleader", "true");
  return metadata;
}

import { checkServerIdentity } from "node:tls";
import type { Client, ClientDuplexStream, Metadata, ServiceError } from "@grpc/grpc-js";
import { KvStatus } from "../gen/kv.ts";
import type { Clock } from "../ports.ts";
import { EtcdError, etcdErrorOf } from "./errors.ts";
import { grpc, type Method } from "./protocol.ts";

/** In PEM form. */
export interface EtcdTls {
  /** Default: the authorities that Node trusts. */
  readonly ca?: Buffer | undefined;
  readonly cert?: Buffer | undefined;
  readonly key?: Buffer | undefined;
}

/** What goes with a request. */
export interface Envelope {
  /** Empty: none. */
  readonly token: string;
  /** A member without a leader is to say so at once, and to end a stream when it loses its leader. */
  readonly needsLeader: boolean;
}

const CHANNEL = {
  // etcd hangs up on a client that pings more often than every 5 seconds.
  "grpc.keepalive_time_ms": 10_000,
  "grpc.keepalive_timeout_ms": 5_000,
  "grpc.initial_reconnect_backoff_ms": 100,
  "grpc.max_reconnect_backoff_ms": 1_000,
  // Whether a request may be sent again is for `EtcdClient` to say.
  "grpc.enable_retries": 0,
  "grpc.enable_channelz": 0,
  "grpc.enable_http_proxy": 0,
  "grpc.service_config_disable_resolution": 1,
  "grpc.dns_min_time_between_resolutions_ms": 1_000,
  "grpc-node.flow_control_window": 4 << 20,
};

/** The connection to one member of etcd. All methods fail with an `EtcdError`. */
export class EtcdEndpoint {
  /** `http://host:port` or `https://host:port` */
  readonly url: string;
  private readonly client: Client;
  /** Streams have a connection of their own, since one message of a watch can hold a thousand revisions. */
  private readonly streamClient: Client;
  private readonly clock: Clock;
  private isClosed = false;

  constructor(url: string, tls: EtcdTls, clock: Clock) {
    this.url = url;
    this.clock = clock;
    this.client = clientOf(url, tls, 64 << 20);
    this.streamClient = clientOf(url, tls, 256 << 20);
  }

  ask<Request, Response>(
    method: Method<Request, Response>,
    request: Request,
    envelope: Envelope,
    timeoutMs: number,
  ): Promise<Response> {
    const { path, requestSerialize, responseDeserialize } = method;
    const options = { deadline: this.clock.timeOfDayMs() + timeoutMs };
    return new Promise((resolve, reject) => {
      this.requireOpen();
      this.client.makeUnaryRequest(
        path,
        requestSerialize,
        responseDeserialize,
        request,
        metadataOf(envelope),
        options,
        (error, response) =>
          error === null ? resolve(response!) : reject(etcdErrorOf(this.url, error.details)),
      );
    });
  }

  /** The responses to some requests on a stream, until `signal` is aborted. Any other end is an error. */
  async *stream<Request, Response>(
    method: Method<Request, Response>,
    requests: readonly Request[],
    envelope: Envelope,
    signal: AbortSignal,
  ): AsyncGenerator<Response, void> {
    if (signal.aborted) return;
    this.requireOpen();
    const { path, requestSerialize, responseDeserialize } = method;
    const stream: ClientDuplexStream<Request, Response> = this.streamClient.makeBidiStreamRequest(
      path,
      requestSerialize,
      responseDeserialize,
      metadataOf(envelope),
    );
    const cancel = (): void => stream.cancel();
    // Cancelling is reported as an error, when nobody reads any more.
    stream.on("error", () => {});
    signal.addEventListener("abort", cancel);
    let details = "the stream has ended";
    try {
      for (const request of requests) stream.write(request);
      yield* stream;
    } catch (error) {
      details = (error as ServiceError).details ?? String(error);
    } finally {
      signal.removeEventListener("abort", cancel);
      cancel();
    }
    if (!signal.aborted) throw etcdErrorOf(this.url, details);
  }

  close(): void {
    this.isClosed = true;
    this.client.close();
    this.streamClient.close();
  }

  private requireOpen(): void {
    if (this.isClosed)
      throw new EtcdError("UNREACHABLE", KvStatus.KV_UNAVAILABLE, `the connection to ${this.url} is closed`);
  }
}

function clientOf(url: string, { ca, cert, key }: EtcdTls, messageBytes: number): Client {
  const options = { ...CHANNEL, "grpc.max_receive_message_length": messageBytes };
  const target = url.replace(/^https?:\/\//, "dns:");
  if (url.startsWith("http:")) return new grpc.Client(target, grpc.credentials.createInsecure(), options);
  const host = new URL(url).hostname.replace(/^\[|\]$/g, "");
  const credentials = grpc.credentials.createSsl(ca, key, cert, {
    checkServerIdentity: (_, certificate) => checkServerIdentity(host, certificate),
  });
  // grpc-js always sends a server name, and an IP address must not be one (RFC 6066 §3).
  const name = /^[\d.]+$|:/.test(host) ? { "grpc.ssl_target_name_override": "etcd.invalid" } : {};
  return new grpc.Client(target, credentials, { ...options, ...name });
}

function metadataOf({ token, needsLeader }: Envelope): Metadata {
  const metadata = new grpc.Metadata();
  if (token !== "") metadata.set("token", token);
  if (needsLeader) metadata.set("hasleader", "true");
  return metadata;
}

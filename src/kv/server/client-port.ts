import { formatAddress } from "../../oncrpc/address.ts";
import type { RpcService } from "../../oncrpc/procedure.ts";
import type { RpcServer } from "../../oncrpc/server/server.ts";
import type { KvLimits } from "../arguments.ts";
import type { KvV1Handlers } from "../gen/kv.ts";
import { type Guard, guarded, observed } from "../service/guard.ts";
import { type KnownRights, withRights } from "../service/rights-guard.ts";
import type { ServerEvent } from "./events.ts";
import type { Observation } from "./observation.ts";
import type { CertificateOptions } from "./server-certificates.ts";

/* What stands between clients and the KV program, whichever engine serves it. */

/** Serves the KV program: a member of Sundial's own cluster, or a gateway to etcd. */
export interface KvEngine extends KnownRights {
  readonly kv: KvV1Handlers;
}

export interface PortOptions {
  /** The address to listen on. */
  readonly host: string;
  readonly port: number;
  /** Where others reach the server, `host:port`. */
  readonly advertise: string;
  /** A client gets an answer within this time, whatever happens. */
  readonly requestTimeoutMs: number;
  readonly connectionsLimit: number;
  readonly limits: KvLimits;
  /** How callers and this server prove who they are. Default: nobody does, and nothing is encrypted. */
  readonly certs?: CertificateOptions;
  /** Each looks at all calls of clients. */
  readonly guards?: readonly Guard[];
  /** What is counted and told of it. Default: one of its own. */
  readonly observation?: Observation;
  readonly onEvent: (event: ServerEvent) => void;
}

/** The share of connections that may only wait. They do not make room for others, as idle ones do. */
const WATCHERS_SHARE = 7 / 8;

export function watchersWithin(connectionsLimit: number): number {
  return Math.max(1, Math.floor(connectionsLimit * WATCHERS_SHARE));
}

/**
 * Puts metrics, guards and rights around an engine's service.
 * @param engine  null: there is none yet
 */
export function forClients(
  service: RpcService,
  engine: () => KvEngine | null,
  { guards = [] }: PortOptions,
  { meters }: Observation,
): RpcService {
  return observed(guards.reduce(guarded, withRights(service, engine)), meters.counterOf);
}

/** @throws RpcTransportError `LISTEN_FAILED` (the promise) */
export async function listenAt(
  rpc: RpcServer,
  { host, port, advertise, onEvent }: PortOptions,
): Promise<void> {
  await rpc.listen({ host, port });
  const isLocal = host === "127.0.0.1" && advertise === formatAddress("localhost", port);
  onEvent({
    kind: "listening",
    address: isLocal ? advertise : formatAddress(host, port),
    advertised: advertise,
  });
}

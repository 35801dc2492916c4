import type { HostPort } from "../../oncrpc/address.ts";
import { RpcServer } from "../../oncrpc/server/server.ts";
import { tcpTransport } from "../../oncrpc/stream/tcp-stream.ts";
import { kvV1Service } from "../gen/kv.ts";
import { Monitor } from "../monitor/monitor.ts";
import { forClients, listenAt, type PortOptions, watchersWithin } from "../server/client-port.ts";
import { newObservation, processHoldings } from "../server/observation.ts";
import { affordableConnections } from "../server/open-files.ts";
import { realClock, realRandom } from "../server/real-ports.ts";
import { ServerCertificates } from "../server/server-certificates.ts";
import { tcpNetwork } from "../server/tcp-network.ts";
import { toServerError } from "../server/to-server-error.ts";
import type { EtcdOptions } from "./client.ts";
import { EtcdEngine } from "./engine.ts";

export interface EtcdGatewayOptions extends PortOptions {
  readonly etcd: EtcdOptions;
}

/** A `kv_server` in front of etcd: a port, and no data directory. */
export class EtcdGateway {
  readonly monitor: Monitor;
  private readonly engine: EtcdEngine;
  private readonly rpc: RpcServer;
  private readonly certificates: ServerCertificates | undefined;

  /** @throws KvServerError (the promise) */
  static async start(options: EtcdGatewayOptions): Promise<EtcdGateway> {
    const gateway = new EtcdGateway(options);
    try {
      await gateway.engine.health.start();
      await listenAt(gateway.rpc, options);
      gateway.certificates?.watch();
      return gateway;
    } catch (error) {
      await gateway.stop();
      throw toServerError(error, "kv_server");
    }
  }

  private constructor(options: EtcdGatewayOptions) {
    const { observation = newObservation(), onEvent, advertise } = options;
    const certificates = ServerCertificates.of({ ...options, dataDir: "kv_server" }, realClock);
    const { connectionsLimit } = affordableConnections({ ...options, logRetainBytes: 0 });
    this.certificates = certificates;
    this.monitor = new Monitor({
      ...observation,
      kv: () => this.engine.kv,
      holdings: async () => processHoldings(this.rpc.stats, certificates),
      network: () => tcpNetwork(options, tcpTransport, false),
      gateway: { address: advertise, read: async () => (await this.engine.health.read())?.message },
    });
    this.engine = new EtcdEngine({
      ...options,
      ...{ clock: realClock, random: realRandom, reports: this.monitor },
      watchersLimit: watchersWithin(connectionsLimit),
      certificatesEndSoon: () => certificates?.endSoon === true,
    });
    this.rpc = new RpcServer({
      services: [forClients(kvV1Service(this.engine.kv), () => this.engine, options, observation)],
      limits: { connectionsLimit },
      ...(certificates !== undefined && { tls: certificates.serving }),
      onConnectionError: (error, peer) => onEvent({ kind: "connectionFailed", peer, error }),
      onHandlerError: (error, { procedure, peer }) => onEvent({ kind: "callFailed", procedure, peer, error }),
    });
  }

  /** Where it listens; undefined when it does not any more. */
  get address(): HostPort | undefined {
    return this.rpc.address;
  }

  /** Answers the calls in flight, and ends. */
  async stop(): Promise<void> {
    this.certificates?.stop();
    this.engine.leave();
    await this.rpc.close();
    this.engine.stop();
  }
}

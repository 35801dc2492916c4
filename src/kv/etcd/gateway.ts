import type { OnEvent } from "../events/events.ts";
import { ClientPort, type PortOptions } from "../front/client-port.ts";
import { realClock, realRandom } from "../front/real-ports.ts";
import type { EtcdOptions } from "./client.ts";
import { EtcdEngine } from "./engine.ts";

export interface EtcdGatewayOptions extends PortOptions {
  readonly etcd: EtcdOptions;
  /** The cap on a lock's `valid_ms`, and the length of the grace period after a restore. See `LockValidity`. */
  readonly lockValidityMs?: number | undefined;
  /** Whether to serve from a version of etcd that is known to break the guarantees. See `VersionCheck`. */
  readonly acceptsUnsafeVersion?: boolean | undefined;
  readonly onEvent: OnEvent;
}

/** A `kv_server` in front of etcd: a port, and no data directory. */
export class EtcdGateway {
  readonly port: ClientPort;
  private readonly engine: EtcdEngine;

  /** Starts a gateway. Rejects with `KvServerError`, `CertificateError` or `RpcTransportError` (`LISTEN_FAILED`). */
  static async start(options: EtcdGatewayOptions): Promise<EtcdGateway> {
    const gateway = new EtcdGateway(options);
    try {
      await gateway.engine.health.start();
      await gateway.port.listen();
      return gateway;
    } catch (error) {
      await gateway.stop();
      throw error;
    }
  }

  private constructor(options: EtcdGatewayOptions) {
    const port = new ClientPort(options, { engine: "gateway", dataFiles: 0, forServers: [] });
    const engine = new EtcdEngine({
      ...options,
      clock: realClock,
      random: realRandom,
      reports: port.monitor,
      watcherSlots: port.watcherSlots,
      memory: port.memory,
      portAlarms: () => port.alarms,
    });
    const gateway = {
      address: options.advertise,
      read: async () => (await engine.health.read())?.message,
      families: () => engine.families,
    };
    port.serve({ kv: engine.kv, rights: engine, secrets: engine.secrets, gauges: engine.gauges, gateway });
    this.port = port;
    this.engine = engine;
  }

  /** Responds to the calls in flight, and then shuts down. */
  async stop(): Promise<void> {
    this.engine.leave();
    await this.port.close();
    this.engine.stop();
  }
}

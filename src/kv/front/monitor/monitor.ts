/**
 * A server's monitoring: metrics, slow call reports, recent log lines and the data for the status page.
 *
 * Start reading at `Monitor` below. `meters.ts` takes the measurements, and `families.ts` defines the metrics.
 */
import type { X509Certificate } from "node:crypto";
import type { TlsSession } from "../../../oncrpc/tls-session.ts";
import {
  KV_ALARM_DISK_HUNG,
  KV_METRICS_MAX,
  type KvClientsOk,
  type KvClientsRes,
  KvConsistency,
  type KvLine,
  type KvMetric,
  type KvResource,
  type KvResourcesArgs,
  type KvResourcesRes,
  type KvSeat,
  type KvSettingsRes,
  KvStanding,
  KvStatus,
  type KvStatusRes,
  type KvStorage,
} from "../../gen/kv.ts";
import type { Network } from "../../platform/ports.ts";
import { callHandler, type KvHandlers } from "../../protocol/handlers.ts";
import type { ClientTable } from "./client-table.ts";
import { type DataHoldings, familiesOf, type ProcessHoldings } from "./families.ts";
import type { Journal } from "./journal.ts";
import type { Meters } from "./meters.ts";
import type { Labels, MetricFamily } from "./metric-family.ts";
import { resourceFamilies } from "./resource-families.ts";
import type { ResourceWatch } from "./resource-watch.ts";

/** The answer to KV_STORAGE of a server without a data directory. */
export const NO_STORAGE: KvStorage = { cluster: 0, lastTerm: 0, lastIndex: 0, obstacle: "" };

/** The parts of an engine that monitoring needs. */
export interface MonitoredEngine {
  readonly kv: KvHandlers;
  /** Returns the memory and disk usage, if the engine stores its own data. */
  readonly holdings?: () => Promise<DataHoldings>;
  /** Describes the data directory, if the engine has one. */
  readonly storage?: () => KvStorage;
  /** The address, readiness check and own metrics of an etcd gateway, which has neither Sundial peers nor settings. */
  readonly gateway?: {
    readonly address: string;
    readonly read: Monitor["read"];
    readonly families: () => readonly MetricFamily[];
  };
}

export interface MonitorParts {
  readonly meters: Meters;
  readonly journal: Journal;
  readonly resources: Pick<ResourceWatch, "read">;
  readonly clients: Pick<ClientTable, "list">;
  /** Whether a caller has the admin permission, as far as this server knows. */
  readonly mayAdminister: (tls: TlsSession | undefined) => boolean;
  /** Returns the engine that currently serves clients. */
  readonly engine: () => MonitoredEngine;
  readonly holdings: () => ProcessHoldings;
  readonly network: Network;
  /** Returns why a previously accepted certificate is no longer trusted, if so. By default, it remains trusted. */
  readonly lapseOf?: (shown: X509Certificate) => string | undefined;
  /** Returns the certificate in a client's chain that expires first, if the chain is known. */
  readonly endingFirstOf?: (shown: X509Certificate) => X509Certificate | undefined;
}

/** Collects a server's status, metrics and recent log lines. */
export class Monitor {
  private readonly parts: MonitorParts;

  constructor(parts: MonitorParts) {
    this.parts = parts;
  }

  /** The network for polling the other servers. */
  get network(): Network {
    return this.parts.network;
  }

  lapseOf(shown: X509Certificate): string | undefined {
    return this.parts.lapseOf?.(shown);
  }

  endingFirstOf(shown: X509Certificate): X509Certificate | undefined {
    return this.parts.endingFirstOf?.(shown);
  }

  async status(): Promise<KvStatusRes> {
    return callHandler(this.parts.engine().kv, "status", undefined);
  }

  /** Returns this server's id and its member list. Before it joins a cluster, the list contains only this server. */
  async seats(): Promise<{ readonly self: number; readonly seats: readonly KvSeat[] }> {
    const standing = KvStanding.KV_VOTER;
    const { gateway } = this.parts.engine();
    if (gateway !== undefined)
      return {
        self: 0,
        seats: [{ server: 0, address: gateway.address, standing, reachable: true, matchIndex: 0 }],
      };
    const { header, status } = await this.status();
    const consistency = KvConsistency.KV_SERIALIZABLE;
    const { result } = await callHandler(this.parts.engine().kv, "members", { consistency });
    const alone = status.members.map((member) => ({ ...member, standing }));
    return { self: header.server, seats: result.status === KvStatus.KV_OK ? result.ok.members : alone };
  }

  async families(): Promise<readonly MetricFamily[]> {
    const { meters, holdings, engine } = this.parts;
    const status = await this.status();
    const { result } = await this.settings(KvConsistency.KV_SERIALIZABLE);
    const settings = result.status === KvStatus.KV_OK ? result.ok.settings : [];
    const ofData = await engine().holdings?.();
    const members = engine().gateway === undefined ? await this.seats() : undefined;
    const voters = members?.seats.filter(({ standing }) => standing === KvStanding.KV_VOTER).length;
    const common = familiesOf({ meters, status, voters, settings, holdings: { ...holdings(), ...ofData } });
    const resources = resourceFamilies(this.parts.resources.read(false));
    return [...common, ...resources, ...(engine().gateway?.families() ?? [])];
  }

  /**
   * Checks that the disk responds and that a linearizable read succeeds. Resolves with the problem, or with
   * undefined if there is none.
   */
  async read(): Promise<string | undefined> {
    const { gateway } = this.parts.engine();
    if (gateway !== undefined) return gateway.read();
    const { status } = await this.status();
    if (status.alarms & KV_ALARM_DISK_HUNG) return "the disk does not respond, so writes cannot be stored";
    const { result } = await this.settings(KvConsistency.KV_LINEARIZABLE);
    return result.status === KvStatus.KV_OK ? undefined : result.message;
  }

  /** Returns the metrics as a flat list, for KV_METRICS. */
  async metrics(): Promise<readonly KvMetric[]> {
    const families = await this.families();
    return families
      .flatMap(({ name, samples }) =>
        samples.map(({ suffix = "", labels, value }) => ({
          name: `${name}${suffix}`,
          labels: labelText(labels),
          value,
        })),
      )
      .slice(0, KV_METRICS_MAX);
  }

  /** Returns the use of each resource, for KV_RESOURCES. */
  resources(withHolders: boolean): readonly KvResource[] {
    return this.parts.resources.read(withHolders);
  }

  /** Calls KV_RESOURCES within the process. The engine withholds the holders while it does not know the permissions. */
  askForResources(args: KvResourcesArgs): Promise<KvResourcesRes> {
    return callHandler(this.parts.engine().kv, "resources", args);
  }

  /** Returns this server's clients, for the engine's handler of KV_CLIENTS. */
  clients(): KvClientsOk {
    return this.parts.clients.list();
  }

  /** Calls KV_CLIENTS within the process, without checking permissions. */
  askForClients(): Promise<KvClientsRes> {
    return callHandler(this.parts.engine().kv, "clients", undefined);
  }

  mayAdminister(tls: TlsSession | undefined): boolean {
    return this.parts.mayAdminister(tls);
  }

  /** The state of the data directory, for KV_STORAGE. */
  get storage(): KvStorage {
    return this.parts.engine().storage?.() ?? NO_STORAGE;
  }

  /** The recent log lines, for KV_JOURNAL. */
  get lines(): readonly KvLine[] {
    return this.parts.journal.lines;
  }

  private async settings(consistency: KvConsistency): Promise<KvSettingsRes> {
    return callHandler(this.parts.engine().kv, "settings", { consistency });
  }
}

function labelText(labels: Labels): string {
  let text = "";
  for (const name in labels) text += `${text === "" ? "" : ","}${name}=${JSON.stringify(labels[name])}`;
  return text;
}

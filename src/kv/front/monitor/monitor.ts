import type { X509Certificate } from "node:crypto";
import {
  KV_ALARM_DISK_HUNG,
  KV_METRICS_MAX,
  KvConsistency,
  type KvLine,
  type KvMetric,
  type KvSeat,
  type KvSettingsRes,
  KvStanding,
  KvStatus,
  type KvStatusRes,
  type KvStorage,
} from "../../gen/kv.ts";
import type { Network } from "../../platform/ports.ts";
import { callHandler, type KvHandlers } from "../../protocol/handlers.ts";
import { type DataHoldings, familiesOf, type ProcessHoldings } from "./families.ts";
import type { Journal } from "./journal.ts";
import type { Meters } from "./meters.ts";
import type { Labels, MetricFamily } from "./metric-family.ts";

/** The answer to KV_STORAGE of a server without a data directory. */
export const NO_STORAGE: KvStorage = { cluster: 0, lastTerm: 0, lastIndex: 0, obstacle: "" };

/** An engine, as far as it is looked at. */
export interface MonitoredEngine {
  readonly kv: KvHandlers;
  /** Of one with data of its own. */
  readonly holdings?: () => Promise<DataHoldings>;
  /** Describes the data directory, if the engine has one. */
  readonly storage?: () => KvStorage;
  /** Of a gateway to etcd, which has no members of its own kind and no settings. */
  readonly gateway?: { readonly address: string; readonly read: Monitor["read"] };
}

export interface MonitorParts {
  readonly meters: Meters;
  readonly journal: Journal;
  /** What answers clients now. */
  readonly engine: () => MonitoredEngine;
  readonly holdings: () => ProcessHoldings;
  readonly network: Network;
  /** Why a certificate that was good at its handshake is not any more. Default: it stays good. */
  readonly lapseOf?: (shown: X509Certificate) => string | undefined;
}

/** Puts together what a server knows of itself. */
export class Monitor {
  private readonly parts: MonitorParts;

  constructor(parts: MonitorParts) {
    this.parts = parts;
  }

  /** Where the other servers are looked at from. */
  get network(): Network {
    return this.parts.network;
  }

  lapseOf(shown: X509Certificate): string | undefined {
    return this.parts.lapseOf?.(shown);
  }

  async status(): Promise<KvStatusRes> {
    return callHandler(this.parts.engine().kv, "status", undefined);
  }

  /** This server, and all members as it knows them; before it has joined its cluster that is itself. */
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
    return familiesOf({ meters, status, settings, holdings: { ...holdings(), ...ofData } });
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

  /** For KV_METRICS. */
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

  /** For KV_STORAGE. */
  get storage(): KvStorage {
    return this.parts.engine().storage?.() ?? NO_STORAGE;
  }

  /** For KV_JOURNAL. */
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

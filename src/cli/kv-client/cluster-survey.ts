import { isGateway, type ServerReport, type UpReport } from "../../kv/client/admin/server-report.ts";
import { KvUnavailableError } from "../../kv/client/errors.ts";
import type { KvClient } from "../../kv/client/kv-client.ts";
import {
  byNewestLog,
  isUnformed,
  type MemberView,
  mainCluster,
  viewOf,
} from "../../kv/front/diagnosis/cluster-view.ts";
import { diagnose } from "../../kv/front/diagnosis/diagnosis.ts";
import type { Diagnosis } from "../../kv/front/diagnosis/problems.ts";
import type { KvSeat } from "../../kv/gen/kv.ts";
import { parseAddress } from "../../oncrpc/address.ts";
import type { CommandContext } from "./command-context.ts";

export interface Survey extends Diagnosis {
  /** The reports of the servers that the user has named. */
  readonly named: readonly ServerReport[];
  readonly members: readonly MemberView[];
}

/** Collects the reports of all members of a cluster. It needs no quorum, and reuses its connections. */
export class ClusterSurvey {
  private readonly context: CommandContext;
  private readonly namedServers: KvClient;
  private readonly clients = new Map<string, KvClient>();

  constructor(context: CommandContext) {
    this.context = context;
    this.namedServers = context.connect();
  }

  async take(): Promise<Survey> {
    const named = await this.namedServers.statusWithStorage();
    const active = named
      .filter((report) => report.up)
      .filter((report) => !isUnformed(report) && !isGateway(report));
    const cluster = mainCluster(active);
    const seats = await this.seatsFrom(active.filter(({ header }) => header.cluster === cluster));
    const members = await viewOf(named, { cluster, seats }, (address) => this.ask(address));
    return { named, members, ...diagnose(members, cluster) };
  }

  /**
   * Requests the member list from the server with the newest Raft log, because its list is the most recent. If that
   * server has stopped since its report, the next one is asked.
   */
  private async seatsFrom(reports: readonly UpReport[]): Promise<readonly KvSeat[]> {
    const candidates = reports.toSorted(byNewestLog);
    for (const report of candidates) {
      try {
        return (await this.clientFor(report.address).cluster.members({ serializable: true })).members;
      } catch (error) {
        if (!(error instanceof KvUnavailableError) || report === candidates.at(-1)) throw error;
      }
    }
    return [];
  }

  private async ask(address: string): Promise<ServerReport> {
    try {
      parseAddress(address);
    } catch {
      const reason = "the address is malformed; correct it with kv_client member update";
      const error = new KvUnavailableError(`${address}: ${reason}`, [{ server: address, reason }], undefined);
      return { up: false, address, reason, error };
    }
    const [report] = await this.clientFor(address).statusWithStorage();
    return report!;
  }

  private clientFor(address: string): KvClient {
    const client = this.clients.get(address) ?? this.context.connect([address]);
    this.clients.set(address, client);
    return client;
  }
}

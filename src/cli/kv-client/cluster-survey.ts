import { isGateway, type ServerReport } from "../../kv/client/admin/server-report.ts";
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
    try {
      return await this.collect();
    } catch (error) {
      if (!(error instanceof KvUnavailableError)) throw error;
      // A server has stopped between its report and the request for its member list, so the reports are out of date.
      return this.collect();
    }
  }

  private async collect(): Promise<Survey> {
    const named = await this.namedServers.statusWithStorage();
    const active = named
      .filter((report) => report.up)
      .filter((report) => !isUnformed(report) && !isGateway(report));
    const cluster = mainCluster(active);
    // Take the member list from the server with the newest Raft log, because its list is the most recent.
    const [newest] = active.filter(({ header }) => header.cluster === cluster).sort(byNewestLog);
    const list = newest && (await this.clientFor(newest.address).cluster.members({ serializable: true }));
    const members = await viewOf(named, { cluster, seats: list?.members ?? [] }, (address) =>
      this.ask(address),
    );
    return { named, members, ...diagnose(members, cluster) };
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

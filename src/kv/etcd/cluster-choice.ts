/*
 * The rules that decide which etcd cluster a gateway serves.
 * See docs/reference/etcd-gateway.md, "Staying with one cluster".
 */

export interface ClusterIdentity {
  readonly id: string;
  /** The ids of the voting members, or undefined if the endpoint does not reveal them. */
  readonly voters: readonly string[] | undefined;
}

/** A cluster as one endpoint reports it. */
export interface ReportedCluster extends ClusterIdentity {
  readonly hasLeader: boolean;
  /** True if nothing has ever been written to the cluster. */
  readonly isEmpty: boolean;
}

/**
 * Checks whether a reported cluster is the known cluster: it needs the same id and most of the known voters.
 *
 * The id alone is not enough. A member keeps it with `--force-new-cluster`, and the founder of a cluster gets the same
 * id again if it restarts without its data. Both then lack the other members.
 */
export function belongsTo(known: ClusterIdentity, { id, voters }: ClusterIdentity): boolean {
  if (id !== known.id) return false;
  if (voters === undefined || known.voters === undefined) return true;
  return 2 * known.voters.filter((voter) => voters.includes(voter)).length > known.voters.length;
}

/**
 * Chooses the cluster for a gateway that has just started. Returns undefined if the reports are inconclusive.
 * @param endpoints  the number of configured endpoints, including those that did not respond
 */
export function firstCluster(
  reports: readonly ReportedCluster[],
  endpoints: number,
): ClusterIdentity | undefined {
  const ofMajority = reports.find((report) => 2 * supportFor(report, reports) > endpoints);
  if (ofMajority !== undefined) {
    const withData = reports.filter(({ isEmpty }) => !isEmpty);
    if (supportFor(ofMajority, withData) > 0) return ofMajority;
    // Most endpoints report an empty cluster. Choose nothing if a cluster with data is large enough to have included
    // them, because they may be members that lost their data.
    return withData.some(({ voters = [] }) => 2 * voters.length > endpoints) ? undefined : ofMajority;
  }
  const plausible = reports.filter(({ voters, isEmpty }) => {
    if (voters === undefined) return true;
    // Ignore clusters with too few voters for the number of endpoints. Exactly half is enough for a cluster with data,
    // since a member may have two addresses. An empty cluster needs more, since it may have lost its data.
    return isEmpty ? 2 * voters.length > endpoints : 2 * voters.length >= endpoints;
  });
  return plausible.find((report) => supportFor(report, plausible) === plausible.length);
}

/** Returns the cluster that has replaced `old`, if there is one. Call it only while no member of `old` responds. */
export function replacementOf(
  old: ClusterIdentity,
  reports: readonly ReportedCluster[],
  endpoints: number,
): ClusterIdentity | undefined {
  return reports.find((report) => {
    const support = supportFor(report, reports);
    const hasEndpoints = report.isEmpty ? support === endpoints : 2 * support > endpoints;
    const isLargeEnough = 2 * (report.voters?.length ?? support) > (old.voters?.length ?? 0);
    return report.hasLeader && hasEndpoints && isLargeEnough;
  });
}

function supportFor(cluster: ClusterIdentity, reports: readonly ClusterIdentity[]): number {
  return reports.filter((other) => belongsTo(cluster, other) && belongsTo(other, cluster)).length;
}

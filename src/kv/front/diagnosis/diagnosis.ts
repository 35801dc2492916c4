/**
 * Turns the status reports of a cluster's servers into problems and advice, for the CLI and the status page.
 *
 * Start reading at `diagnose` below. `cluster-view.ts` collects its input.
 */
import { isGateway, type UpReport } from "../../client/admin/server-report.ts";
import {
  KV_ALARM_DISK_HUNG,
  KV_ALARM_OUT_OF_FILES,
  KV_ALARM_SNAPSHOT,
  KV_ALARM_VOTER_LAGS,
  KvStanding,
} from "../../gen/kv.ts";
import { isRevokedError } from "../../platform/liveness/failure-reason.ts";
import { healthOf, SHORTAGE_ALARMS } from "../../protocol/health.ts";
import { alarmProblems } from "./alarm-problems.ts";
import { clusterOf, haveOtherData, isUnformed, type MemberView, mainCluster } from "./cluster-view.ts";
import { diagnoseGateways } from "./gateway-diagnosis.ts";
import {
  CHECK_CERTIFICATES,
  concluded,
  type Diagnosis,
  isCertificateFailure,
  minor,
  type Problem,
  serious,
} from "./problems.ts";
import { recoveryAdvice } from "./recovery-advice.ts";
import { resourceProblems } from "./resource-problems.ts";

/**
 * Finds the problems of a cluster in the reports of its members.
 * @param cluster  the cluster that the member list belongs to. Default: the cluster of most servers
 */
export function diagnose(views: readonly MemberView[], cluster?: number): Diagnosis {
  const up = views.map(({ report }) => report).filter((report) => report.up);
  if (up.length > 0 && up.every(isGateway)) return diagnoseGateways(views, up);
  const id = cluster || mainCluster(up);
  const survivors = up.filter((report) => id !== 0 && clusterOf(report) === id);
  const members = survivors.filter((report) => !isUnformed(report));
  const problems = [
    ...withoutCluster(views, up),
    ...displaced(views, up, id),
    ...(members.length === 0
      ? []
      : [...withoutLeader(views, members, survivors), ...missing(views, members)]),
    ...withoutStoringQuorum(views, members),
    ...alarmProblems(up),
    ...(members.length === 0
      ? []
      : [
          ...cutOff(views, members),
          ...lagging(views, members),
          ...differing(members),
          ...strangers(views, id),
        ]),
    ...up.flatMap(resourceProblems),
  ];
  return concluded(problems, () => healthy(views, members));
}

function healthy(views: readonly MemberView[], members: readonly UpReport[]): string {
  const leader = members[0]!.status.leader;
  const spare = Math.floor((votersOf(views).length - 1) / 2);
  const all = views.length === 1 ? "it is alone" : `all ${views.length} servers answer`;
  const end = spare === 0 ? "none may fail" : `${spare} may fail without harm`;
  return `Healthy: server ${leader} leads, ${all}, and ${end}.`;
}

function withoutCluster(views: readonly MemberView[], up: readonly UpReport[]): Problem[] {
  if (up.length === 0) {
    const failed = views.flatMap(({ report }) => (report.up ? [] : [report]));
    const rejected =
      failed.find(({ error }) => isRevokedError(error.cause)) ?? failed.find(isCertificateFailure);
    if (rejected !== undefined)
      return [
        serious(
          0,
          "the cluster's health is unknown because of a certificate problem",
          `${rejected.address}: ${rejected.reason}`,
        ),
      ];
    const text = views.length === 1 ? "the server does not answer" : "no server answers";
    return [serious(0, text, "start the servers, or choose others with --server")];
  }
  if (!up.every(isUnformed)) return [];
  const blocked = up.filter((report) => clusterOf(report) !== 0 || report.storage?.obstacle);
  if (blocked.length > 0) return blocked.map((report) => ({ ...inactive(report), isSerious: true }));
  const advice = "start all servers that --peers names, so that they run at the same time";
  return [serious(0, "the cluster is not formed yet", advice)];
}

/**
 * Explains why the cluster has no leader, if it has none.
 * @param members the active members of the cluster
 * @param survivors all servers that hold its data, including those that wait to return
 */
function withoutLeader(
  views: readonly MemberView[],
  members: readonly UpReport[],
  survivors: readonly UpReport[],
): Problem[] {
  if (members.some(({ status }) => status.leader !== 0)) return [];
  const voters = votersOf(views);
  const active = seatedAmong(voters, members);
  const needed = Math.floor(voters.length / 2) + 1;
  if (active.length >= needed) {
    // Do not report the missing leader if a hung disk explains it. That alarm is reported separately.
    if (active.some(({ status }) => status.alarms & KV_ALARM_DISK_HUNG)) return [];
    const text = "the cluster has no leader, although enough servers are running";
    return [
      serious(
        0,
        text,
        "check again in a few seconds; if this lasts, check the servers' logs and the network between them",
      ),
    ];
  }
  const text = `the cluster has no leader, because ${active.length} of ${voters.length} voters are active and a quorum is ${needed}`;
  const waiting = seatedAmong(voters, survivors.filter(isUnformed));
  // Do not advise a restore if the servers that are waiting to rejoin would complete a quorum. They
  // still have their data.
  if (active.length + waiting.length >= needed) {
    const first = inactive(waiting[0]!);
    return [serious(0, text, `${first.text}: ${first.advice}`)];
  }
  const advice = `start the other servers with their data directories, or check their firewalls if they are running. If their data is permanently lost, ${recoveryAdvice(survivors)}`;
  return [serious(0, text, advice)];
}

/**
 * Reports if too few voters have a working disk. The cluster still has a leader then, because its followers respond.
 */
function withoutStoringQuorum(views: readonly MemberView[], members: readonly UpReport[]): Problem[] {
  const voters = votersOf(views);
  const active = seatedAmong(voters, members);
  const failing = active.filter(({ status }) => status.alarms & (KV_ALARM_DISK_HUNG | SHORTAGE_ALARMS));
  const isQuorum = (count: number): boolean => 2 * count > voters.length;
  if (voters.length === 1 || !isQuorum(active.length) || isQuorum(active.length - failing.length)) return [];
  const names = failing.map(({ header, status }) => `server ${header.server} (${diskFault(status.alarms)})`);
  const orStart = active.length < voters.length ? ", or start any server that is down" : "";
  const advice = `repair the disk of ${names.join(" and ")}${orStart}`;
  const blocked = failing.filter(({ status }) => healthOf(status.alarms).state === "blocked");
  if (!isQuorum(active.length - blocked.length))
    return [serious(0, "no write can succeed, because too few voters can store it", advice)];
  // A full leader does not hand over to a voter that is short of space too, so that voter's reserve does not help.
  const isLeaderBlocked = blocked.some(({ header, status }) => status.leader === header.server);
  const effect = isLeaderBlocked ? "writes are being rejected" : "writes can fail at any moment";
  return [serious(0, `${effect}, because too few voters have room for them`, advice)];
}

function diskFault(alarms: number): string {
  if (alarms & KV_ALARM_DISK_HUNG) return "does not respond";
  return alarms & KV_ALARM_OUT_OF_FILES ? "too many open files" : "full";
}

/** Finds the survivors of a cluster whose other members have lost their disks and formed a new cluster. */
function displaced(views: readonly MemberView[], up: readonly UpReport[], cluster: number): Problem[] {
  const isSeatHere = ({ address }: { readonly address: string }): boolean =>
    views.some(({ seat }) => seat?.address === address);
  const unseated = up.filter((report) =>
    views.some((view) => view.report === report && view.seat === undefined),
  );
  const others = unseated.filter(
    ({ header, status }) =>
      header.cluster !== 0 &&
      header.cluster !== cluster &&
      status.leader === 0 &&
      status.members.some(isSeatHere),
  );
  const survivors = others.filter(({ header }) => header.cluster === mainCluster(others));
  if (survivors.length === 0) return [];
  const text = `${survivors[0]!.address} holds the data of another cluster that had the same addresses`;
  const advice = `if it is left over from before a restore, stop it. If the other servers have lost their disks and formed a new cluster, ${recoveryAdvice(survivors)}`;
  return [serious(0, text, advice)];
}

/** Returns the reports in `members` that match `views` by id. An empty server at a member's address does not match. */
function seatedAmong(views: readonly MemberView[], members: readonly UpReport[]): UpReport[] {
  return members.filter((member) =>
    views.some(
      ({ seat, report }) => report === member && (seat === undefined || seat.server === member.header.server),
    ),
  );
}

const REACHED_BY_OTHERS =
  "the other servers still reach it, so check the network from here, and check its log for a lack of file descriptors";

function missing(views: readonly MemberView[], members: readonly UpReport[]): Problem[] {
  const voters = votersOf(views);
  const hasMajority = 2 * seatedAmong(voters, members).length > voters.length;
  return views.flatMap(({ seat, report }) => {
    if (report.up) return [];
    const server = seat?.server ?? 0;
    const name = seat === undefined ? report.address : `server ${server} (${report.address})`;
    if (isCertificateFailure(report))
      return [minor(server, `${name} cannot be checked: ${report.reason}`, CHECK_CERTIFICATES)];
    if (isReachedByAll(server, members))
      return [minor(server, `${name} does not answer: ${report.reason}`, REACHED_BY_OTHERS)];
    const advice = hasMajority
      ? "start it again, or replace it if it is permanently lost (kv_client member remove)"
      : "start it again";
    return [minor(server, `${name} does not answer: ${report.reason}`, advice)];
  });
}

/** Whether all `members`, of which there must be one at least, have a working connection to `server`. */
function isReachedByAll(server: number, members: readonly UpReport[]): boolean {
  const reaches = ({ status }: UpReport): boolean =>
    status.members.some((seat) => seat.server === server && seat.reachable);
  return members.length > 0 && members.every(reaches);
}

/** Finds running servers that cannot reach each other. */
function cutOff(views: readonly MemberView[], members: readonly UpReport[]): Problem[] {
  const runs = (server: number): boolean => members.some(({ header }) => header.server === server);
  const isMember = (server: number): boolean => views.some(({ seat }) => seat?.server === server);
  return members.flatMap(({ header: { server: self }, status }) => {
    const lost = status.members.filter(
      ({ server, reachable }) => server !== self && !reachable && runs(server) && isMember(server),
    );
    const problems = lost.map(({ server, address }) =>
      minor(
        self,
        `server ${self} cannot reach server ${server} (${address})`,
        "check both servers' logs for a revoked or rejected certificate, then check the address and the network between them",
      ),
    );
    return status.leader === 0 && members.some((other) => other.status.leader !== 0)
      ? [...problems, minor(self, `server ${self} has no leader`, "check again in a few seconds")]
      : problems;
  });
}

/** Names the voter that is furthest behind when the leader reports a lag, unless its own alarm gives the cause. */
function lagging(views: readonly MemberView[], members: readonly UpReport[]): Problem[] {
  const leader = members.find(({ status }) => status.alarms & KV_ALARM_VOTER_LAGS);
  if (leader === undefined) return [];
  const isVoter = (server: number): boolean =>
    views.every(({ seat }) => seat?.server !== server || seat.standing === KvStanding.KV_VOTER);
  const [slowest] = leader.status.members
    .filter(({ server, reachable }) => reachable && isVoter(server))
    .sort((a, b) => a.matchIndex - b.matchIndex);
  if (slowest === undefined) return [];
  const { server } = slowest;
  const causes = SHORTAGE_ALARMS | KV_ALARM_DISK_HUNG | KV_ALARM_SNAPSHOT;
  if (members.some(({ header, status }) => header.server === server && status.alarms & causes)) return [];
  const advice =
    "check its disk and the bandwidth and MTU of the network to it, and do not stop any other server";
  return [minor(server, `server ${server} responds, but does not keep up with the log`, advice)];
}

function differing(members: readonly UpReport[]): Problem[] {
  const firsts = new Map<string, UpReport>();
  return members.flatMap((report) => {
    const { cluster, revision, server } = report.header;
    const first = firsts.get(`${cluster}/${revision}`);
    if (first === undefined) firsts.set(`${cluster}/${revision}`, report);
    if (first === undefined || !haveOtherData(first, report)) return [];
    const text = `servers ${first.header.server} and ${server} have different data: one of them is damaged`;
    return [serious(server, text, 'see "STORE DIFFERS" in docs/operations/troubleshooting.md')];
  });
}

/** Servers that respond where a member was expected, but are not active members of the cluster. */
function strangers(views: readonly MemberView[], cluster: number): Problem[] {
  if (views.every(({ seat }) => seat === undefined)) return [];
  return views.flatMap(({ seat, report }) => {
    if (!report.up) return [];
    // An empty server with --id=auto reports a provisional id, which may be that of the member that it replaces.
    if (report.storage?.cluster === 0 && isUnformed(report)) return [inactive(report, seat?.server ?? 0)];
    if (isUnformed(report)) return [inactive(report)];
    const { address, header } = report;
    if (header.cluster !== cluster) {
      const advice =
        seat === undefined
          ? "list only the servers of one cluster in --server"
          : `if it is left over from before a restore, stop that server, because server ${seat.server} of this cluster needs its address`;
      return [minor(0, `${address} belongs to another cluster`, advice)];
    }
    if (header.server === seat?.server) return [];
    const text = `the member list does not have server ${header.server} at ${address}`;
    return [minor(0, text, "check the addresses with kv_client member list")];
  });
}

function inactive(report: UpReport, server: number = report.header.server): Problem {
  const { address, storage } = report;
  const name = server === 0 ? `the server at ${address}` : `server ${server} (${address})`;
  return minor(
    server,
    `${name} is not an active member`,
    storage?.obstacle || "its log shows what it is waiting for",
  );
}

/** Returns the voters. Without a member list, every server that the user has named counts as a voter. */
function votersOf(views: readonly MemberView[]): readonly MemberView[] {
  if (views.every(({ seat }) => seat === undefined)) return views;
  return views.filter(({ seat }) => seat?.standing === KvStanding.KV_VOTER);
}

import {
  KV_ALARM_CERTIFICATE,
  KV_ALARM_DIFFERS,
  KV_ALARM_DISK_FULL,
  KV_ALARM_DISK_HUNG,
  KV_ALARM_FAULT,
  KV_ALARM_HISTORY_WAITS,
  KV_ALARM_MEMORY_FULL,
  KV_ALARM_QUOTA_FULL,
  KV_ALARM_SESSIONS_FULL,
  KV_ALARM_SNAPSHOT,
  KV_ALARM_STALLED,
  KV_LEADER_UNTOLD,
  KvStanding,
} from "../gen/kv.ts";
import {
  alarmsOf,
  clusterOf,
  haveOtherData,
  isGateway,
  isUnformed,
  type MemberView,
  mainCluster,
  type UpReport,
} from "./cluster-view.ts";
import { recoveryAdvice } from "./recovery-advice.ts";

/** Something that is not as it should be, and what to do about it. */
export interface Problem {
  /** Whose it is; 0: that of the whole cluster. */
  readonly server: number;
  readonly text: string;
  readonly advice: string;
  /** Clients notice it: some of what they ask for is not done. */
  readonly isSerious: boolean;
}

/** How a cluster is, in words for people. */
export interface Diagnosis {
  /** The worst comes first. */
  readonly problems: readonly Problem[];
  /** All of it: healthy, or what is wrong and what to do. */
  readonly sentence: string;
}

interface Alarm {
  readonly alarm: number;
  readonly text: string;
  readonly advice: string;
  readonly isSerious?: true;
  /** Every server says it, since it is true of the cluster. */
  readonly isShared?: true;
}

const ALARMS: readonly Alarm[] = [
  {
    alarm: KV_ALARM_DIFFERS,
    text: "has other data than another server",
    advice: 'see "STORE DIFFERS" in docs/troubleshooting.md',
    isSerious: true,
  },
  {
    alarm: KV_ALARM_DISK_HUNG,
    text: "cannot store writes, because its disk does not respond",
    advice: "check the disk or replace the server, and do not stop any other server",
    isSerious: true,
  },
  {
    alarm: KV_ALARM_DISK_FULL,
    text: "has no room on its disk",
    advice: "make room there",
    isSerious: true,
  },
  {
    alarm: KV_ALARM_MEMORY_FULL,
    text: "has no memory for more keys, so puts are refused",
    advice: "delete keys and give up history (kv_client compact), or start it with a larger --key-memory-mib",
    isSerious: true,
  },
  {
    alarm: KV_ALARM_QUOTA_FULL,
    text: "the quota is used up, so puts are refused",
    advice: "delete keys, or allow more with kv_client settings quota=…",
    isSerious: true,
    isShared: true,
  },
  {
    alarm: KV_ALARM_SESSIONS_FULL,
    text: "takes no new sessions for now",
    advice: "have clients use theirs for more than one write",
    isSerious: true,
  },
  {
    alarm: KV_ALARM_SNAPSHOT,
    text: "is far behind and gets a snapshot",
    advice: "wait until it has come up with the others, and stop none of them",
  },
  {
    alarm: KV_ALARM_STALLED,
    text: "has background work that makes no progress",
    advice: 'its log says which; see "makes no progress" in docs/troubleshooting.md',
  },
  {
    alarm: KV_ALARM_FAULT,
    text: "could not decide a write, since it has a fault",
    advice: "report what its log says",
  },
  {
    alarm: KV_ALARM_HISTORY_WAITS,
    text: "there is too much history, and it stays",
    advice: "upgrade all servers",
    isShared: true,
  },
  {
    alarm: KV_ALARM_CERTIFICATE,
    text: "has a certificate that ends soon, or has ended",
    advice: "replace it (kv_client cert server)",
  },
];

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
    ...alarms(up),
    ...(members.length === 0
      ? []
      : [...cutOff(views, members), ...differing(members), ...strangers(views, id)]),
  ];
  return concluded(problems, () => healthy(views, members));
}

function diagnoseGateways(views: readonly MemberView[], [first]: readonly UpReport[]): Diagnosis {
  const all = views.flatMap(({ report }) =>
    report.up
      ? ofGateway(report)
      : [minor(0, `${report.address} does not answer: ${report.reason}`, "start it again")],
  );
  const { leader, members } = first!.status;
  const answering = members.length === 1 ? "it is alone" : `all ${members.length} members answer`;
  // Each gateway says the same of etcd.
  const problems = [...new Map(all.map((problem) => [problem.text, problem])).values()];
  const who = leader === KV_LEADER_UNTOLD ? "a member" : `member ${leader}`;
  return concluded(problems, () => `Healthy: ${who} of etcd leads, and ${answering}.`);
}

function ofGateway({ address, status: { members, leader, alarms } }: UpReport): Problem[] {
  const away = members.filter(({ reachable }) => !reachable);
  if (away.length === members.length)
    return [serious(0, `the gateway ${address} does not reach etcd`, "its log says why")];
  const room = "make room with etcdctl del, compact and defrag, then etcdctl alarm disarm";
  return [
    ...(leader === 0 ? [serious(0, "no member of etcd leads", "start those that are down")] : []),
    ...(alarms & KV_ALARM_QUOTA_FULL ? [serious(0, "writes are refused, since etcd is full", room)] : []),
    ...(alarms & KV_ALARM_DIFFERS
      ? [
          serious(
            0,
            "writes are refused, since etcd has the alarm CORRUPT",
            "etcdctl alarm list names the member to replace",
          ),
        ]
      : []),
    ...(alarms & KV_ALARM_FAULT ? [minor(0, "etcd reports an error", "the gateway's log has it")] : []),
    ...away.map((member) =>
      minor(0, `member ${member.server} of etcd (${member.address}) does not answer`, "start it again"),
    ),
    ...(alarms & KV_ALARM_CERTIFICATE
      ? [
          minor(
            0,
            `the certificate of ${address} ends soon, or has ended`,
            "replace it (kv_client cert server)",
          ),
        ]
      : []),
  ];
}

function concluded(problems: readonly Problem[], allIsWell: () => string): Diagnosis {
  const sorted = [...problems.filter(isSerious), ...problems.filter((problem) => !isSerious(problem))];
  return { problems: sorted, sentence: sorted.length === 0 ? allIsWell() : wrong(sorted) };
}

const isSerious = (problem: Problem): boolean => problem.isSerious;

function wrong([worst, ...others]: readonly Problem[]): string {
  const more = others.length === 0 ? "" : ` (and ${counted(others.length, "other problem")})`;
  const { text, advice } = worst!;
  return `${text[0]!.toUpperCase()}${text.slice(1)}; ${advice}${more}.`;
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
    const text = views.length === 1 ? "the server does not answer" : "no server answers";
    return [serious(0, text, "start the servers, or name others with --server")];
  }
  if (!up.every(isUnformed)) return [];
  const blocked = up.filter((report) => clusterOf(report) !== 0 || report.storage?.obstacle);
  if (blocked.length > 0) return blocked.map((report) => ({ ...inactive(report), isSerious: true }));
  const advice = "start all servers that --peers names, so that they run at the same time";
  return [serious(0, "the cluster is not formed yet", advice)];
}

/**
 * @param members  the active members of the cluster
 * @param survivors  all servers that hold its data, including those that wait to return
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
    // The alarm of a hung disk gives the cause.
    if (active.some(({ status }) => status.alarms & KV_ALARM_DISK_HUNG)) return [];
    const text = "no server leads, though enough of them run";
    return [
      serious(0, text, "check again in a few seconds; if this lasts, check the network between the servers"),
    ];
  }
  const text = `no server leads, since ${active.length} of ${voters.length} answer as members and ${needed} are needed`;
  const waiting = seatedAmong(voters, survivors.filter(isUnformed));
  // The servers that wait to return still have their data, so the cluster can be saved without a restore.
  if (active.length + waiting.length >= needed) {
    const first = inactive(waiting[0]!);
    return [serious(0, text, `${first.text}: ${first.advice}`)];
  }
  const advice = `start the other servers with their data directories. If those are permanently lost, ${recoveryAdvice(survivors)}`;
  return [serious(0, text, advice)];
}

/** A leader stays in office as long as its followers respond, even if they cannot store its entries. */
function withoutStoringQuorum(views: readonly MemberView[], members: readonly UpReport[]): Problem[] {
  const voters = votersOf(views);
  const active = seatedAmong(voters, members);
  const failing = active.filter(({ status }) => status.alarms & (KV_ALARM_DISK_HUNG | KV_ALARM_DISK_FULL));
  const isQuorum = (count: number): boolean => 2 * count > voters.length;
  if (voters.length === 1 || !isQuorum(active.length) || isQuorum(active.length - failing.length)) return [];
  const names = failing.map(
    ({ header, status }) =>
      `server ${header.server} (${status.alarms & KV_ALARM_DISK_HUNG ? "does not respond" : "full"})`,
  );
  const advice = `repair the disk of ${names.join(" and ")}, or start any server that is down`;
  return [serious(0, "no write can succeed, because too few voters can store it", advice)];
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

/** The servers that fill these seats. An empty server at a member's address does not. */
function seatedAmong(views: readonly MemberView[], members: readonly UpReport[]): UpReport[] {
  return members.filter((member) =>
    views.some(
      ({ seat, report }) => report === member && (seat === undefined || seat.server === member.header.server),
    ),
  );
}

function missing(views: readonly MemberView[], members: readonly UpReport[]): Problem[] {
  const voters = votersOf(views);
  const hasMajority = 2 * seatedAmong(voters, members).length > voters.length;
  return views.flatMap(({ seat, report }) => {
    if (report.up) return [];
    const server = seat?.server ?? 0;
    const name = seat === undefined ? report.address : `server ${server} (${report.address})`;
    const advice = hasMajority
      ? "start it again, or replace it if it is gone for good (kv_client member remove)"
      : "start it again";
    return [minor(server, `${name} does not answer: ${report.reason}`, advice)];
  });
}

function alarms(up: readonly UpReport[]): Problem[] {
  const told = new Set<Alarm>();
  return up.flatMap((report) =>
    ALARMS.filter((one) => (alarmsOf(report) & one.alarm) !== 0 && !told.has(one)).map((one) => {
      const { server } = report.header;
      if (one.isShared) told.add(one);
      const text = one.isShared ? one.text : `server ${server} ${one.text}`;
      const of = one.isShared ? 0 : server;
      return { server: of, text, advice: one.advice, isSerious: one.isSerious === true };
    }),
  );
}

/** Servers that run, and do not reach each other. */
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
        "check the network between them, and that the server runs at that address",
      ),
    );
    return status.leader === 0 && members.some((other) => other.status.leader !== 0)
      ? [...problems, minor(self, `server ${self} knows no leader`, "look again in some seconds")]
      : problems;
  });
}

function differing(members: readonly UpReport[]): Problem[] {
  const firsts = new Map<string, UpReport>();
  return members.flatMap((report) => {
    const { cluster, revision, server } = report.header;
    const first = firsts.get(`${cluster}/${revision}`);
    if (first === undefined) firsts.set(`${cluster}/${revision}`, report);
    if (first === undefined || !haveOtherData(first, report)) return [];
    const text = `servers ${first.header.server} and ${server} have different data: one of them is damaged`;
    return [serious(server, text, 'see "STORE DIFFERS" in docs/troubleshooting.md')];
  });
}

/** Servers that respond where a member was expected, but are not active members of the cluster. */
function strangers(views: readonly MemberView[], cluster: number): Problem[] {
  if (views.every(({ seat }) => seat === undefined)) return [];
  return views.flatMap(({ seat, report }) => {
    if (!report.up) return [];
    if (isUnformed(report)) return [inactive(report)];
    const { address, header } = report;
    if (header.cluster !== cluster)
      return [minor(0, `${address} belongs to another cluster`, "name servers of one cluster")];
    if (header.server === seat?.server) return [];
    const text = `the member list does not have server ${header.server} at ${address}`;
    return [minor(0, text, "check the addresses with kv_client member list")];
  });
}

function inactive({ header: { server }, address, storage }: UpReport): Problem {
  const name = server === 0 ? `the server at ${address}` : `server ${server} (${address})`;
  return minor(
    server,
    `${name} is not an active member`,
    storage?.obstacle || "its log shows what it is waiting for",
  );
}

/** Without a member list, every named server counts as a voter. */
function votersOf(views: readonly MemberView[]): readonly MemberView[] {
  if (views.every(({ seat }) => seat === undefined)) return views;
  return views.filter(({ seat }) => seat?.standing === KvStanding.KV_VOTER);
}

function serious(server: number, text: string, advice: string): Problem {
  return { server, text, advice, isSerious: true };
}

function minor(server: number, text: string, advice: string): Problem {
  return { server, text, advice, isSerious: false };
}

function counted(count: number, what: string): string {
  return `${count} ${what}${count === 1 ? "" : "s"}`;
}

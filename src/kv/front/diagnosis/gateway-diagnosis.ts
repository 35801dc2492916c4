import type { UpReport } from "../../client/admin/server-report.ts";
import {
  KV_ALARM_AUTHORITY,
  KV_ALARM_CERTIFICATE,
  KV_ALARM_CERTIFICATE_FILES,
  KV_ALARM_DIFFERS,
  KV_ALARM_FAULT,
  KV_ALARM_QUOTA_FULL,
  KV_ALARM_TLS_OFF,
  KV_LEADER_UNTOLD,
  KV_MEMBERS_MAX,
} from "../../gen/kv.ts";
import { REPLACE_AUTHORITY } from "../../platform/certs/validity.ts";
import type { MemberView } from "./cluster-view.ts";
import {
  CHECK_CERTIFICATES,
  concluded,
  type Diagnosis,
  isCertificateFailure,
  minor,
  type Problem,
  serious,
} from "./problems.ts";
import { resourceProblems } from "./resource-problems.ts";

/** Finds the problems of gateways, and of the etcd cluster behind them. */
export function diagnoseGateways(views: readonly MemberView[], [first]: readonly UpReport[]): Diagnosis {
  const all = views.flatMap(({ report }) =>
    report.up
      ? [...gatewayProblems(report), ...resourceProblems(report)]
      : [
          minor(
            0,
            `${report.address} does not answer: ${report.reason}`,
            isCertificateFailure(report) ? CHECK_CERTIFICATES : "start it again",
          ),
        ],
  );
  const { leader, members } = first!.status;
  const answering = members.length === 1 ? "it is alone" : `all ${members.length} members answer`;
  // Remove duplicates, because every gateway reports the same etcd problems.
  const problems = [...new Map(all.map((problem) => [problem.text, problem])).values()];
  const who = leader === KV_LEADER_UNTOLD ? "a member" : `member ${leader}`;
  return concluded(problems, () => `Healthy: ${who} of etcd leads, and ${answering}.`);
}

function gatewayProblems({ address, status }: UpReport): Problem[] {
  const { leader, alarms } = status;
  // Pick out the endpoints that belong to other etcd clusters. A gateway lists them with ids above KV_MEMBERS_MAX.
  const strays = status.members.filter(({ server }) => server > KV_MEMBERS_MAX).map((stray) => stray.address);
  const members = status.members.filter(({ server }) => server <= KV_MEMBERS_MAX);
  const strayProblems = strays.map((url) =>
    minor(
      0,
      `the endpoint ${url} belongs to another etcd cluster, and is not used`,
      "check which cluster has your data, then either restart the gateway with all its members in --etcd or rejoin this member",
    ),
  );
  const away = members.filter(({ reachable }) => !reachable);
  const unreached =
    strays.length === 0 ? "etcd" : `its etcd cluster, and does not use ${strays.join(" or ")}`;
  if (away.length === members.length)
    return [
      serious(0, `the gateway ${address} does not reach ${unreached}`, "see its log for the reason"),
      ...strayProblems,
    ];
  const room =
    "free some space with etcdctl del, compact and defrag, then etcdctl alarm disarm; kv_client du shows what uses the space";
  const repair = "fix the problem that its log names before you restart it";
  return [
    ...(leader === 0 ? [serious(0, "etcd has no leader", "start the members that are down")] : []),
    ...(alarms & KV_ALARM_QUOTA_FULL ? [serious(0, "writes are rejected because etcd is full", room)] : []),
    ...(alarms & KV_ALARM_DIFFERS
      ? [
          serious(
            0,
            "writes are rejected because etcd has the alarm CORRUPT",
            "etcdctl alarm list names the member to replace",
          ),
        ]
      : []),
    ...(alarms & KV_ALARM_FAULT ? [minor(0, "etcd reports an error", "see the gateway's log")] : []),
    ...(alarms & KV_ALARM_TLS_OFF
      ? [serious(0, `${address} denies all clients, because TLS is off`, "restart it with --certs")]
      : []),
    ...strayProblems,
    ...away
      .filter((member) => !strays.includes(member.address))
      .map((member) =>
        minor(
          0,
          `member ${member.server} of etcd (${member.address}) does not answer`,
          "start it again, unless it is being defragmented",
        ),
      ),
    ...(alarms & KV_ALARM_CERTIFICATE_FILES
      ? [minor(0, `${address} has unusable certificate files, and could not start again`, repair)]
      : []),
    ...expiryProblems(address, alarms),
  ];
}

function expiryProblems(address: string, alarms: number): Problem[] {
  const expires = `of ${address} has expired or will expire soon`;
  if (alarms & KV_ALARM_AUTHORITY) return [minor(0, `the CA ${expires}`, REPLACE_AUTHORITY)];
  if (alarms & KV_ALARM_CERTIFICATE)
    return [minor(0, `the certificate ${expires}`, "replace it (kv_client cert server)")];
  return [];
}

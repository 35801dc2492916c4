import { isGateway, type UpReport } from "../../client/admin/server-report.ts";
import { KV_ALARM_AT_LIMIT, type KvResource } from "../../gen/kv.ts";
import { limitSourcesIn } from "../../protocol/limit-sources.ts";
import { adviceFor, limitText } from "../../protocol/resource-text.ts";
import { isNearLimit, resourceNamed, usageRatio } from "../../protocol/resources.ts";
import { NOTICEABLE_WAIT_SECONDS, recentWaitsIn, WRITE_WAITS } from "../../protocol/write-waits.ts";
import type { MemberView } from "./cluster-view.ts";
import { type Problem, serious } from "./problems.ts";

interface ServerResource {
  readonly report: UpReport;
  readonly resource: KvResource;
}

/** Describes the limits at which a server keeps refusing work. */
export function resourceProblems(report: UpReport): Problem[] {
  const { header, status, resources } = report;
  const refuses = `${nameOf(report)} keeps refusing requests at`;
  if (resources === undefined)
    return status.alarms & KV_ALARM_AT_LIMIT
      ? [serious(header.server, `${refuses} a limit`, "see its log")]
      : [];
  return resources
    .filter(({ refusing }) => refusing)
    .map((resource) =>
      serious(header.server, `${refuses} ${limitText(resource)}`, adviceAt(report, resource)),
    );
}

/**
 * Describes the limits that are near, fullest first, and then what the servers wait for. These warnings are not
 * problems, and repeat none.
 */
export function resourceWarnings(views: readonly MemberView[]): string[] {
  const all = views.flatMap(({ report }) =>
    report.up ? (report.resources ?? []).map((resource) => ({ report, resource })) : [],
  );
  const near = all
    .filter(({ resource }) => isNearLimit(resource))
    .sort((a, b) => usageRatio(b.resource)! - usageRatio(a.resource)!);
  const reported = new Set(all.filter(isProblem).map(subjectOf));
  const warnings: string[] = [];
  for (const entry of near) {
    if (reported.has(subjectOf(entry))) continue;
    reported.add(subjectOf(entry));
    const { report, resource } = entry;
    warnings.push(`${nameOf(report)} is near ${limitText(resource)}; ${adviceAt(report, resource)}`);
  }
  const waits = views.flatMap(({ report }) => (report.up ? writeWarnings(report) : []));
  return [...warnings, ...waits, ...all.filter(waitsForDisk).map(diskWarning)];
}

function writeWarnings(report: UpReport): string[] {
  return recentWaitsIn(report.metrics ?? [])
    .filter(({ seconds }) => seconds >= NOTICEABLE_WAIT_SECONDS)
    .map(({ cause, seconds }) => {
      const { title, advice } = WRITE_WAITS[cause];
      const time = `${Math.round(seconds)} s of the last minute`;
      const reason = title.endsWith(cause) ? title : `${title} (${cause})`;
      return `at ${nameOf(report)}, writes have waited for ${reason} during ${time}; if that lasts, ${advice}`;
    });
}

function adviceAt({ metrics = [] }: UpReport, resource: KvResource): string {
  return adviceFor(resource, limitSourcesIn(metrics).get(resource.name));
}

function waitsForDisk({ resource }: ServerResource): boolean {
  return resource.name === "disk_waits" && resource.used > 0;
}

function diskWarning({ report, resource }: ServerResource): string {
  const requests = resource.used === 1 ? "1 request" : `${resource.used} requests`;
  return `${nameOf(report)} waits for its disk to read values (${requests} on average); if reads are too slow, ${adviceFor(resource)}`;
}

function isProblem({ report, resource }: ServerResource): boolean {
  return resource.refusing || (report.status.alarms & (resourceNamed(resource.name).alarm ?? 0)) !== 0;
}

/** Identifies what a warning is about. A replicated resource is the same subject on all servers. */
function subjectOf({ report, resource: { name } }: ServerResource): string {
  return resourceNamed(name).isShared ? name : `${name} ${report.address}`;
}

function nameOf(report: UpReport): string {
  return isGateway(report) ? `the gateway ${report.address}` : `server ${report.header.server}`;
}

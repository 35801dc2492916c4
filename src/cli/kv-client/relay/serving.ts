import type { KvClient } from "../../../kv/client/kv-client.ts";
import type { KvServerReport } from "../../../kv/client/results.ts";
import { KV_ALARM_DISK_FULL, KV_ALARM_SNAPSHOT } from "../../../kv/gen/kv.ts";

const LOOK_MS = 1_000;
const ANSWER_MS = 1_500;
/** One bad look may be an election. */
const BAD_LOOKS = 2;

/**
 * Asks all servers every second how they are, until `signal` is aborted.
 * @param tell  gets the places in the client's list of those to avoid: they cannot serve, and another one can
 */
export async function followServing(
  kv: KvClient,
  signal: AbortSignal,
  tell: (avoided: ReadonlySet<number>) => void,
): Promise<void> {
  let cluster: number | undefined;
  let badLooks: number[] = [];
  while (!signal.aborted) {
    const reports = await kv.status({ timeoutMs: ANSWER_MS, signal }).catch(() => []);
    const clusters = reports.map((report) =>
      report.up && canServe(report) ? report.header.cluster : undefined,
    );
    // All addresses may come to lead to another cluster, as after a restore.
    if (new Set(clusters).size === 1) cluster = clusters[0] ?? cluster;
    cluster ??= clusters.find((one) => one !== undefined);
    const isGood = clusters.map((one) => one !== undefined && one === cluster);
    badLooks = isGood.map((good, at) => (good ? 0 : (badLooks[at] ?? BAD_LOOKS) + 1));
    const bad = badLooks.flatMap((looks, at) => (looks >= BAD_LOOKS ? [at] : []));
    tell(new Set(isGood.includes(true) ? bad : []));
    await new Promise((resolve) => setTimeout(resolve, LOOK_MS).unref());
  }
}

function canServe({ status }: Extract<KvServerReport, { up: true }>): boolean {
  return status.leader !== 0 && (status.alarms & (KV_ALARM_SNAPSHOT | KV_ALARM_DISK_FULL)) === 0;
}

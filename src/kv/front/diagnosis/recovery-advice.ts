import type { UpReport } from "../../client/admin/server-report.ts";
import { byNewestLog } from "./cluster-view.ts";

const STEPS =
  'Run "kv_server --data-dir=DIRECTORY --salvage=FILE" there, stop all servers, and start each with an empty data directory and --restore=FILE (see docs/operations/restore.md)';

/**
 * The warning that ends the recovery advice. A minority can never prove that it has every write: the lost servers were
 * a quorum, or may have become one.
 */
const WARNING =
  "The survivors may lack acknowledged writes that only the lost servers had, so first check whether a stopped server (kv_server --inspect) or a backup (kv_client snapshot status --log-position) has a newer log";

/**
 * Explains how to start a new cluster after the quorum is permanently lost.
 * @param survivors  the responding servers that hold the cluster's data; at least one
 */
export function recoveryAdvice(survivors: readonly UpReport[]): string {
  return `recover from ${bestDirectory(survivors)}. ${STEPS}. ${WARNING}`;
}

function bestDirectory(survivors: readonly UpReport[]): string {
  if (survivors.length > 1 && survivors.some(({ storage }) => storage === undefined))
    return 'the data directory whose last log entry has the highest term, and then the highest index. Not every server has reported that term, so compare them with "kv_server --data-dir=DIRECTORY --inspect"';
  const { header, address, storage } = survivors.toSorted(byNewestLog)[0]!;
  const directory = `the data directory of server ${header.server} (${address})`;
  if (storage === undefined) return directory;
  return `${directory}, which has the newest log (term ${storage.lastTerm}, index ${storage.lastIndex}) among the servers that answer`;
}

import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { HistoryEvent } from "../../support/histories/event.ts";
import { historyToLines } from "../../support/histories/history-file.ts";
import type { RealCluster } from "../../support/real-cluster.ts";

/**
 * Keeps what shows how a run failed: the servers' data and all that they have said, and the history of the clients.
 * The servers are ended first.
 *
 * @param story  what went wrong, and how to do it again
 * @returns the directory
 */
export async function keepEvidence(
  cluster: RealCluster,
  events: readonly HistoryEvent[],
  story: string,
): Promise<string> {
  const directory = mkdtempSync(join(tmpdir(), "sundial-torture-failed-"));
  writeFileSync(join(directory, "story.txt"), `${story}\n`);
  writeFileSync(join(directory, "history.jsonl"), historyToLines(events));
  for (const server of [...cluster.servers, ...cluster.outsiders]) {
    if (server.isRunning) await server.kill("SIGKILL");
    writeFileSync(join(directory, `server-${server.id}.log`), server.allStderr);
    if (existsSync(server.dataDir)) {
      const copy = join(directory, `server-${server.id}`);
      execFileSync("cp", ["--archive", "--sparse=always", server.dataDir, copy]);
    }
  }
  return directory;
}

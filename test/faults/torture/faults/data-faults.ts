import { execFileSync } from "node:child_process";
import { renameSync, rmSync, statSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { eventually } from "../../../support/eventually.ts";
import { flipBit } from "../../../support/files.ts";
import { readSegments } from "../../../support/log-files.ts";
import type { RealServer } from "../../../support/real-server.ts";
import type { FaultKind } from "./fault.ts";
import { requireEnd } from "./require-end.ts";

const EXIT_DISAGREEMENT = 4;
const EXIT_DAMAGED = 6;
const LOST_RECORDS_MAX = 100;

/**
 * A bit is flipped while the server is down. It refuses to start, and says where the damage is; then the directory is
 * restored from a copy, as docs/operations/cluster.md says. Or the bit was in nothing that counts, and the server goes
 * on.
 */
export const FLIPPED_BIT: FaultKind = {
  name: "flipped bit",
  target: "free",
  async strike({ victims, victim, random }) {
    await victim.kill("SIGKILL");
    const copy = `${victim.dataDir}-copy`;
    // Not with holes in place of zeros: the log counts on the room that it has taken.
    execFileSync("cp", ["--archive", "--sparse=never", victim.dataDir, copy]);
    const { path, offset } = somewhereIn(victim, random);
    flipBit(path, offset, Math.floor(random() * 8));
    victims.startWithChanged(victim);
    return async () => {
      const state = await eventually(`server ${victim.id} starts or ends`, () => {
        if (!victim.isRunning) return "ended";
        return /back in the cluster/.test(victim.stderr) ? "up" : undefined;
      });
      if (state === "ended") {
        await requireEnd(victim, EXIT_DAMAGED, /\/data\b.*: restore the data directory from a copy/);
        rmSync(victim.dataDir, { recursive: true });
        renameSync(copy, victim.dataDir);
        victims.startWithChanged(victim);
      }
      rmSync(copy, { recursive: true, force: true });
      return true;
    };
  },
};

/**
 * The log's newest file is cut short while the server is down: it has forgotten what it acknowledged last, and comes back when
 * the others have readmitted it.
 */
export const CUT_LOG: FaultKind = {
  name: "cut log",
  target: "free",
  async strike({ victims, victim, random }) {
    await victim.kill("SIGKILL");
    const { path, records, usedBytes } = readSegments(victim).at(-1)!;
    const lost = 1 + Math.floor(random() * Math.min(records.length, LOST_RECORDS_MAX));
    truncateSync(path, records.at(-lost) ?? usedBytes);
    victims.startWithChanged(victim);
    await victim.line(/the end of the log is lost/);
    return async () => {
      await victim.line(/back in the cluster/);
      return true;
    };
  },
};

/**
 * A directory is lost while the server is down. With a new one under the same id the others refuse it; then the old
 * one is put back, as it was when the server ended.
 */
export const LOST_DIRECTORY: FaultKind = {
  name: "lost directory",
  target: "free",
  async strike({ victims, victim }) {
    await victim.kill("SIGKILL");
    const away = `${victim.dataDir}-away`;
    renameSync(victim.dataDir, away);
    victims.startWithChanged(victim);
    return async () => {
      // Where it has reached none of the others, it waits for them; other faults do not last. If one of them is being
      // replaced, it may notice first that the members are not those that it was told of.
      await requireEnd(victim, EXIT_DISAGREEMENT, /with another data directory|has the member list/);
      rmSync(victim.dataDir, { recursive: true });
      renameSync(away, victim.dataDir);
      victims.startWithChanged(victim);
      return true;
    };
  },
};

/**
 * A byte of the log or of the store. Not of the log's last frame: damaged, that one can look like a write that was cut
 * short by the end of the process, and is cut off.
 */
function somewhereIn(server: RealServer, random: () => number): { path: string; offset: number } {
  const segments = readSegments(server);
  const last = segments.at(-1)!;
  const { path, usedBytes } = segments[Math.floor(random() * segments.length)]!;
  const end = path === last.path ? (last.records.at(-1) ?? 0) : usedBytes;
  const store = join(server.dataDir, "store.mdb");
  const isInLog = random() < 0.5 && end > 0;
  const [file, size] = isInLog ? [path, end] : [store, statSync(store).size];
  return { path: file, offset: Math.floor(random() * size) };
}

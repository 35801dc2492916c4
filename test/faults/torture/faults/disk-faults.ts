import { eventually } from "../../../support/eventually.ts";
import type { FaultKind } from "./fault.ts";
import { requireEnd } from "./require-end.ts";

const EXIT_DISK_FAILED = 7;
const SLOW_SYNCS_MS = [20, 100, 400, 1500] as const;
/** What somebody else leaves to a server. */
const LEFT_BYTES = 100 << 10;

/** Where no majority could write because of other faults, one has to last until they are over. */
const EXTENSION_MS = 10_000;

function comesToBear(hasCome: () => boolean): Promise<boolean> {
  return eventually("a fault comes to bear", () => (hasCome() ? true : undefined), EXTENSION_MS).catch(
    () => false,
  );
}

/**
 * The server must end by itself: nobody knows any more what is on the disk. (Only `identity.json` is written anew instead,
 * as another file. Of a server that hears nobody that may be all that it writes, so the disk fails until the server has ended.)
 */
export const FAILING_SYNC: FaultKind = {
  name: "failing fdatasync",
  needs: "tampering",
  target: "free",
  async strike({ victims, victim }) {
    const tampering = victims.tamperingOf(victim);
    const before = tampering.syncsDisturbed;
    tampering.syncFails = true;
    return async () => {
      await comesToBear(() => !victim.isRunning);
      const hasFailed = tampering.syncsDisturbed > before;
      tampering.syncFails = false;
      if (hasFailed) {
        await requireEnd(victim, EXIT_DISK_FAILED, /the disk reports an error.*\(EIO\)$/m);
        victim.start();
      }
      return hasFailed;
    };
  },
};

export const SLOW_SYNC: FaultKind = {
  name: "slow fdatasync",
  needs: "tampering",
  target: "any",
  async strike({ victims, victim, random }) {
    const tampering = victims.tamperingOf(victim);
    const before = tampering.syncsDisturbed;
    tampering.syncDelayMs = SLOW_SYNCS_MS[Math.floor(random() * SLOW_SYNCS_MS.length)]!;
    return async () => {
      const wasSlow = await comesToBear(() => tampering.syncsDisturbed > before);
      tampering.syncDelayMs = 0;
      return wasSlow;
    };
  },
};

/**
 * Somebody else fills the disk. A server has a segment of its log in reserve, so much has to be written before it
 * notices; clients do that.
 */
export const FULL_DISK: FaultKind = {
  name: "full disk",
  needs: "small disks",
  target: "free",
  async strike({ victims, victim, load }) {
    const disk = victims.diskOf(victim);
    const saidBefore = victim.allStderr.length;
    const isNoticed = (): boolean => victim.allStderr.includes("the disk is full", saidBefore);
    let isOver = false;
    await disk.fill(LEFT_BYTES);
    const flood = load.flood(victims.cluster.client({ timeoutMs: 1_000 }), () => isOver || isNoticed());
    return async () => {
      const wasNoticed = await comesToBear(isNoticed);
      isOver = true;
      disk.makeRoom();
      await flood;
      return wasNoticed;
    };
  },
};

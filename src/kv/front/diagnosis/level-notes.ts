/** What `kv_client status` and the status page say about the feature level, and about the way back from an upgrade. */
import {
  type Compatibility,
  compatibilityIn,
  compatibilityText,
  levelOfRelease,
} from "../../protocol/releases.ts";
import { hasLeader, type MemberView } from "./cluster-view.ts";

interface ServerCompatibility extends Compatibility {
  readonly server: number;
}

/** Returns the sentence on the level, followed by a reminder of each hold that is in effect. */
export function levelNotes(views: readonly MemberView[]): string[] {
  const all = compatibilitiesOf(views);
  // A follower may not have applied a rise yet, and only some servers may have split records.
  const [newest] = all.toSorted((a, b) => b.featureLevel - a.featureLevel || neededLevel(b) - neededLevel(a));
  if (newest === undefined) return [];
  const reminders = holdsAmong(all.filter((one) => !isExceeded(one))).map(
    (hold) => `The level is held by ${hold}; remove the flag when you no longer need to go back.`,
  );
  const subject = hasLeader(views) ? "The" : `On server ${newest.server}, which may be out of date, the`;
  return [`${subject} ${compatibilityText(newest)}.`, ...reminders];
}

/** Returns a warning for each hold that has come too late. */
export function levelWarnings(views: readonly MemberView[]): string[] {
  return holdsAmong(compatibilitiesOf(views).filter(isExceeded)).map(
    (hold) =>
      `the feature level is already too high for ${hold}, so a downgrade to that release is impossible`,
  );
}

function compatibilitiesOf(views: readonly MemberView[]): ServerCompatibility[] {
  return views.flatMap(({ report }) => {
    if (!report.up) return [];
    const compatibility = compatibilityIn(report.metrics ?? []);
    return compatibility === undefined ? [] : [{ ...compatibility, server: report.header.server }];
  });
}

function neededLevel({ oldestRelease = "" }: Compatibility): number {
  return levelOfRelease(oldestRelease);
}

function isExceeded({ featureLevel, compatibleWith }: Compatibility): boolean {
  return compatibleWith !== undefined && featureLevel > levelOfRelease(compatibleWith);
}

/** Names each value of the flag, with the servers that have it. */
function holdsAmong(all: readonly ServerCompatibility[]): string[] {
  const releases = new Set(all.flatMap(({ compatibleWith }) => compatibleWith ?? []));
  return [...releases].map((release) => {
    const ids = all.filter(({ compatibleWith }) => compatibleWith === release).map(({ server }) => server);
    return `--compatible-with=${release} on ${ids.length === 1 ? "server" : "servers"} ${ids.join(", ")}`;
  });
}

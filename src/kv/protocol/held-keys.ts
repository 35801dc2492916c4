/**
 * A deleted key stays in memory until every member has the deletion in a checkpoint, so an unreachable member can fill
 * the memory for keys. The refusal of a write, `kv_client status` and the status page share this rule and these phrases.
 */

export interface NamedMember {
  readonly server: number;
  readonly address: string;
}

/** The deleted keys that a server keeps for members that it cannot reach. */
export interface HeldKeys {
  /** The memory that these keys use. */
  readonly bytes: number;
  /** The unreachable members whose last known checkpoint lacks some of the deletions. */
  readonly members: readonly NamedMember[];
}

/**
 * If the other keys use more than this share of the limit, they count as filling the memory. Purging would make too
 * little room to justify removing a member.
 */
const OTHER_KEYS_SHARE_MAX = 0.95;

/** Returns whether purging the held keys would make room for puts. */
export function wouldMakeRoom(heldBytes: number, usedBytes: number, limitBytes: number): boolean {
  return heldBytes > 0 && usedBytes - heldBytes <= OTHER_KEYS_SHARE_MAX * limitBytes;
}

/** For example `server 3 (db3:9001) and server 4 (db4:9001)`. */
export function memberNames(members: readonly NamedMember[], conjunction: "and" | "or" = "and"): string {
  return members.map(({ server, address }) => `server ${server} (${address})`).join(` ${conjunction} `);
}

/** Describes why the memory is full. `names` is a result of `memberNames`. */
export function heldKeysCause(names: string): string {
  return `deleted keys cannot be freed while there is no connection to ${names}`;
}

/**
 * Returns the advice for the members that hold deleted keys.
 * @param mayRemove  whether to offer removing the members, which cannot be undone
 */
export function heldKeysAdvice(members: readonly NamedMember[], mayRemove: boolean): string {
  const isOne = members.length === 1;
  const start = `start ${isOne ? "that server" : "each server named"}, or check the network if it is running`;
  const command = `kv_client member remove ${isOne ? members[0]!.server : "ID"}`;
  return mayRemove ? `${start}; if it is permanently lost, remove it (${command})` : start;
}

/** The first step for a server whose memory is too full to store any log entry, including a membership change. */
export const MORE_KEY_MEMORY = "start the servers with a larger --key-memory-mib";

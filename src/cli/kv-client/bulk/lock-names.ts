/** The forms of lock keys. Data can have the same forms, so prefer an entry's `isLock`, which the server reports. */

/** Returns the lease id that a key ends with. etcd's clients name a lock key after its lease, without leading zeros. */
export function leaseIdInName(key: Buffer): string | undefined {
  const end = key.toString("latin1", Math.max(0, key.length - 17));
  return /\/([0-9a-f]{12,16})$/.exec(end)?.[1]?.padStart(16, "0");
}

/** Whether the key has the form of a lock key, of Sundial or of etcd. */
export function hasLockForm(key: Buffer): boolean {
  return leaseIdInName(key) !== undefined;
}

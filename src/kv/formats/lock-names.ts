/** The forms of lock keys. Data can have the same forms, so prefer an entry's `isLock`, which the server reports. */

/** Returns the lease id that a key ends with. etcd's clients name a lock key after its lease, without leading zeros. */
function leaseIdInName(key: Buffer): string | undefined {
  const end = key.toString("latin1", Math.max(0, key.length - 17));
  return /\/([0-9a-f]{12,16})$/.exec(end)?.[1]?.padStart(16, "0");
}

/**
 * Returns the value of the JSON field `lease` that marks a key as a lock key: the number that ends its name. etcdctl prints
 * the lock keys of etcd's clients like this.
 */
export function lockMarkOf(key: Buffer): number | undefined {
  const id = leaseIdInName(key);
  return id === undefined ? undefined : Number(`0x${id}`);
}

/** Whether the key has the form of a lock key, of Sundial or of etcd. */
export function hasLockForm(key: Buffer): boolean {
  return leaseIdInName(key) !== undefined;
}

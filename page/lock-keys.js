/* Keys in a lock's queue are not data. These rules correspond to `expiryOf` in kv_client's bulk commands. */

/** Returns the lock's name if the key has the form of an entry in a lock's queue. @param {string} key */
export function lockNameOf(key) {
  return /^(.*)\/00[0-9a-f]{14}$/s.exec(key)?.[1];
}

/** @param {string} key @param {{ id?: string } | undefined} lease */
export function isLockKey(key, lease) {
  if (lease === undefined) return false;
  if (lease.id === undefined) return lockNameOf(key) !== undefined;
  // etcd's own clients name a lock key after its lease.
  return key.endsWith(`/${lease.id.replace(/^0+/, "")}`);
}

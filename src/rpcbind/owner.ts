/** The user who registers or unregisters a program. */
export interface Owner {
  /** `superuser`, a user id in digits, or `unknown`: the words that rpcbind uses. */
  readonly name: string;
  /** Whether the operating system confirmed the user. Otherwise it is a claim that any local program could make. */
  readonly isProven: boolean;
}

export const SUPERUSER_NAME = "superuser";
export const UNKNOWN: Owner = { name: "unknown", isProven: false };

export function ownerOfUid(uid: number, isProven: boolean): Owner {
  return { name: uid === 0 ? SUPERUSER_NAME : String(uid), isProven };
}

/**
 * Whether `caller` may remove a registration of `owner`. Users may remove their own registrations, and the superuser
 * may remove any. An unverified caller may never remove the registration of a verified owner.
 */
export function mayUnregister(caller: Owner, owner: Owner): boolean {
  if (owner.isProven && !caller.isProven) return false;
  return caller.name === owner.name || caller.name === SUPERUSER_NAME;
}

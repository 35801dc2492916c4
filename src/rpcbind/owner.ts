/** The user who registers or unregisters a program. */
export interface Owner {
  /** `superuser`, a user id in digits, or `unknown`: the words that rpcbind uses. */
  readonly name: string;
  /** True: the system said so. False: the caller did, and any program on this machine could have. */
  readonly isProven: boolean;
}

export const SUPERUSER_NAME = "superuser";
export const UNKNOWN: Owner = { name: "unknown", isProven: false };

export function ownerOfUid(uid: number, isProven: boolean): Owner {
  return { name: uid === 0 ? SUPERUSER_NAME : String(uid), isProven };
}

/**
 * Whether `caller` may take back what `owner` registered: its own, and the superuser everything. A claim is
 * as good as another claim, but never as good as a proof.
 */
export function mayTakeBack(caller: Owner, owner: Owner): boolean {
  if (owner.isProven && !caller.isProven) return false;
  return caller.name === owner.name || caller.name === SUPERUSER_NAME;
}

import { KV_MAY_ADMINISTER, KV_MAY_READ, KV_MAY_WRITE, type KvRight } from "../gen/kv.ts";
import { spanText } from "./span-text.ts";

/** The names of the rights, as users write them. */
export const RIGHTS: Readonly<Record<string, number>> = {
  read: KV_MAY_READ,
  write: KV_MAY_WRITE,
  admin: KV_MAY_ADMINISTER,
};

export function namesOfRights(may: number): string[] {
  return Object.keys(RIGHTS).filter((name) => (may & RIGHTS[name]!) !== 0);
}

/** Whether the right applies to the cluster rather than to keys. */
export function isOfCluster({ may }: KvRight): boolean {
  return (may & KV_MAY_ADMINISTER) !== 0;
}

/** Formats a permission for display, as in `read,write "app/"...`. */
export function rightText(right: KvRight): string {
  const names = namesOfRights(right.may).join(",");
  return isOfCluster(right) ? names : `${names} ${spanText(right)}`;
}

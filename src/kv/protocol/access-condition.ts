import { KV_RIGHTS_MAX, type KvChangeAccessArgs } from "../gen/kv.ts";

/*
 * A change of permissions can depend on their version, so that a copy that the network delays cannot undo a later
 * change. The arguments of KV_CHANGE_ACCESS cannot grow, so the condition is a first entry of `revoked`.
 */

const CONDITION_PREFIX = "version:";
const CONDITION = new RegExp(`^${CONDITION_PREFIX}(\\d{1,16})$`);
const EMPTY = new Uint8Array(0);

/** Makes a change depend on `version`, unless `revoked` has no room for the condition. */
export function withCondition(change: KvChangeAccessArgs, version: number): KvChangeAccessArgs {
  if (change.revoked.length >= KV_RIGHTS_MAX) return change;
  const condition = { who: `${CONDITION_PREFIX}${version}`, denied: false, may: 0, start: EMPTY, end: EMPTY };
  return { granted: change.granted, revoked: [condition, ...change.revoked] };
}

/** Returns the version on which a change depends, if any. */
export function conditionOf({ revoked }: KvChangeAccessArgs): number | undefined {
  const match = CONDITION.exec(revoked[0]?.who ?? "");
  return match === null ? undefined : Number(match[1]);
}

export function withoutCondition(change: KvChangeAccessArgs): KvChangeAccessArgs {
  return conditionOf(change) === undefined ? change : { ...change, revoked: change.revoked.slice(1) };
}

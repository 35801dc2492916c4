/** The phrases about a resource that the log, `kv_client status` and the status page share. */
import { sizeText } from "../../base/size-text.ts";
import type { KvResource } from "../gen/kv.ts";
import { type LimitSource, SOURCE_ADVICE } from "./limit-sources.ts";
import { resourceNamed } from "./resources.ts";

/** For example `the limit on watching connections (56 of 56; user "ann" holds 55)`. */
export function limitText(resource: KvResource): string {
  const { name, used, limit, holder } = resource;
  const { title, unit } = resourceNamed(name);
  const amount = (value: number): string => (unit === "bytes" ? sizeText(value) : String(value));
  const ofLimit = limit === null ? "" : ` of ${amount(limit)}`;
  const held = holder === null ? "" : `; ${holder.name} holds ${amount(holder.used)}`;
  return `the limit on ${title} (${amount(used)}${ofLimit}${held})`;
}

/** @param source  what sets the limit, if the resource has several possible limits */
export function adviceFor({ name }: KvResource, source?: LimitSource): string {
  const advice = resourceNamed(name).advice ?? 'see "Resources" in docs/reference/limits.md';
  return source === undefined ? advice : `${advice}, ${SOURCE_ADVICE[source]}`;
}

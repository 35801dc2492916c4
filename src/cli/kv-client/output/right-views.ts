import type { KvRight } from "../../../kv/gen/kv.ts";
import { isOfCluster, namesOfRights } from "../../../kv/protocol/right-text.ts";
import { spanText } from "../../../kv/protocol/span-text.ts";
import { isUriUsers } from "../../../kv/protocol/uri-users.ts";
import { formatData, jsonData } from "../data-text.ts";
import type { Table } from "./table.ts";

export function rightsJson(rights: readonly KvRight[], isHex: boolean): object[] {
  return rights.map(({ who, denied, may, start, end }) => ({
    who,
    denied,
    may: namesOfRights(may),
    ...jsonData("start", Buffer.from(start), isHex),
    ...jsonData("end", Buffer.from(end), isHex),
    ...(isUriUsers({ who }) && { setting: true }),
    ...(hasStar({ who, start }) && { literalStar: true }),
  }));
}

export function rightsTable(rights: readonly KvRight[]): Table {
  const hasNotes = rights.some(hasStar);
  return {
    titles: ["WHO", "", "RIGHTS", "KEYS", ...(hasNotes ? ["NOTE"] : [])],
    rows: rights.map((right) => [
      formatData(Buffer.from(right.who), false),
      right.denied ? "may not" : "may",
      namesOfRights(right.may).join(","),
      isOfCluster(right) ? "" : spanText(right),
      ...(hasNotes ? [hasStar(right) ? "* is not a wildcard" : ""] : []),
    ]),
  };
}

/** Whether a rule has a `*`. Earlier releases accepted it, although it matches only itself. */
function hasStar({ who, start }: Pick<KvRight, "who" | "start">): boolean {
  return who.includes("*") || Buffer.from(start).includes("*");
}

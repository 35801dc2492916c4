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
  }));
}

export function rightsTable(rights: readonly KvRight[]): Table {
  return {
    titles: ["WHO", "", "RIGHTS", "KEYS"],
    rows: rights.map((right) => [
      formatData(Buffer.from(right.who), false),
      right.denied ? "may not" : "may",
      namesOfRights(right.may).join(","),
      isOfCluster(right) ? "" : spanText(right),
    ]),
  };
}

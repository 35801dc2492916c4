import { jsonData } from "../../../base/json-data.ts";
import { cursorOf, cursorText } from "./keys.ts";
import { GONE } from "./leases.ts";
import { Problem } from "./problem.ts";
import type { Reply } from "./reply.ts";
import type { ApiRequest, Route } from "./route.ts";

export const LEASE_KEY_ROUTES: readonly Route[] = [
  { method: "GET", path: "leases/{id}", parameters: ["cursor"], lane: "listings", answer: show },
];

async function show({ kv, name, query }: ApiRequest): Promise<Reply> {
  const page = await kv.leases.keysPage(name.toString(), cursorOf(query)?.from);
  if (page === undefined) throw new Problem("GONE", GONE);
  const { state, hidden, keys, next } = page;
  return {
    buildJson: () => ({
      ...state,
      hidden,
      entries: keys.map((key) => jsonData("key", key)),
      cursor: cursorText(0, next),
    }),
  };
}

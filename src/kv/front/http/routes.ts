import { jsonData } from "../../../base/json-data.ts";
import { askIdentity } from "../../client/admin/identity.ts";
import { isShortenedWho } from "../../protocol/long-uris.ts";
import { namesOfRights } from "../../protocol/right-text.ts";
import { openApi } from "./assets.ts";
import { DOCUMENT_ROUTES } from "./documents.ts";
import { TYPE_ROUTES } from "./key-types.ts";
import { KEY_ROUTES } from "./keys.ts";
import { LEASE_KEY_ROUTES } from "./lease-keys.ts";
import { LEASE_ROUTES } from "./leases.ts";
import { LOCK_ROUTES } from "./locks.ts";
import { LOG_ROUTES } from "./log.ts";
import { invalid, Problem } from "./problem.ts";
import { percentDecoded, type Query } from "./query.ts";
import type { Reply } from "./reply.ts";
import type { ApiRequest, Route } from "./route.ts";
import { SEARCH_ROUTES } from "./search.ts";
import { TRANSACTION_ROUTES } from "./transactions.ts";
import { UNDO_ROUTES } from "./undo.ts";
import { WATCH_ROUTES } from "./watches.ts";

export const ROUTES: readonly Route[] = [
  ...KEY_ROUTES,
  ...TYPE_ROUTES,
  ...DOCUMENT_ROUTES,
  ...SEARCH_ROUTES,
  ...LOG_ROUTES,
  ...UNDO_ROUTES,
  ...TRANSACTION_ROUTES,
  ...WATCH_ROUTES,
  ...LEASE_KEY_ROUTES,
  ...LEASE_ROUTES,
  ...LOCK_ROUTES,
  { method: "GET", path: "whoami", parameters: [], answer: whoami },
  {
    method: "GET",
    path: "openapi.yaml",
    parameters: [],
    answer: async () => ({ contentType: "application/yaml", body: await openApi() }),
  },
];

/** The routes by the fixed part of their path, such as `/v1/keys/`. */
const BY_PATH = new Map<string, Route[]>();
for (const route of ROUTES) {
  const fixed = `/v1/${route.path.replace(/\{.*/, "")}`;
  BY_PATH.set(fixed, [...(BY_PATH.get(fixed) ?? []), route]);
}

/**
 * Returns the route of a request, and the rest of the path after the route's fixed part.
 * @throws Problem
 */
export function routeTo(method: string, path: string): { route: Route; rest: string } {
  const restAt = path.indexOf("/", "/v1/".length) + 1 || path.length;
  const found = BY_PATH.get(path.slice(0, restAt)) ?? [];
  const route = found.find((one) => one.method === (method === "HEAD" ? "GET" : method));
  if (route !== undefined) return { route, rest: path.slice(restAt) };
  if (found.length === 0)
    throw new Problem("INVALID", "unknown path; /v1/openapi.yaml lists all paths", { status: 404 });
  const allow = found.map((one) => (one.method === "GET" ? "GET, HEAD" : one.method)).join(", ");
  throw new Problem("INVALID", `method not allowed; this path accepts ${allow}`, {
    status: 405,
    headers: { allow },
  });
}

export function nameOf({ path }: Route, rest: string, query: Query): Buffer {
  const parameter = path.endsWith("{prefix}") ? "prefix" : "key";
  const given = query.bytes(parameter);
  if (given !== undefined && rest !== "") throw invalid(`the ${parameter} is given twice`);
  const name = given ?? percentDecoded(rest);
  if (name.length === 0 && path.includes("{"))
    throw invalid(`expected /v1/${path}; to list items, omit the trailing slash`);
  return name;
}

async function whoami({ kv }: ApiRequest): Promise<Reply> {
  const { names, unrestricted, rights } = await kv.access.whoami();
  const json = rights.map(({ who, denied, may, start, end }) => ({
    who,
    denied,
    may: namesOfRights(may),
    ...jsonData("start", Buffer.from(start)),
    ...jsonData("end", Buffer.from(end)),
  }));
  const user = names.some(isShortenedWho) ? (await askIdentity(kv)).user : undefined;
  return { json: { names, user, unrestricted, rights: json } };
}

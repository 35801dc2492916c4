/** Records the responses of a release to each of its HTTP routes, both successes and errors. */
import { writeFileSync } from "node:fs";
import { converseOverHttp, type HttpRequest } from "../http-transcript.ts";
import type { Release } from "../release.ts";

const SALE = `{"if": [{"key": "seat", "exists": false}], "then": [
{"op": "put", "key": "seat", "value": "Ann"}, {"op": "add", "key": "sold"}, {"op": "putNumbered", "key": "q/", "value": "job"},
{"op": "get", "key": "seat"}, {"op": "range", "prefix": "cfg/"}, {"op": "delete", "key": "cfg/b/c"}]}`;

const REQUESTS: readonly HttpRequest[] = [
  ["PUT /v1/keys/cfg/a", "one"],
  ["PUT /v1/keys/cfg/a", "two", { "If-Match": '"1"' }],
  ["PUT /v1/keys/cfg/a", "three", { "If-Match": '"1"' }],
  ["PUT /v1/keys/cfg/a", "three", { "If-None-Match": "*" }],
  ["PUT /v1/keys/cfg/b/c", "", { "If-None-Match": "*" }],
  ["PUT /v1/keys/?key=%FF", "binary key"],
  ["GET /v1/keys/cfg/a"],
  ["HEAD /v1/keys/cfg/a"],
  ["GET /v1/keys/cfg/a", null, { "If-None-Match": '"2"' }],
  ["GET /v1/keys/cfg/a?revision=1&serializable"],
  ["GET /v1/keys/cfg/a?revision=99"],
  ["GET /v1/keys/cfg/a?misspelled"],
  ["GET /v1/keys/none"],
  ["GET /v1/keys?values&reverse"],
  ["GET /v1/keys?prefix=cfg/&separator=/"],
  ["GET /v1/keys?limit=1"],
  ["GET /v1/keys?limit=1&cursor={cursor}"],
  ["GET /v1/history/cfg/a?limit=1"],
  ["POST /v1/txn", SALE, { "Idempotency-Key": "sale" }],
  ["POST /v1/txn", SALE, { "Idempotency-Key": "sale" }],
  ["POST /v1/txn", SALE],
  ["GET /v1/events?prefix=cfg/&state"],
  ["GET /v1/watch?key=seat&from=1"],
  ["DELETE /v1/keys/seat"],
  ["DELETE /v1/keys/seat"],
  ["GET /v1/watch?key=seat&after={position}"],
  ["POST /v1/leases", '{"ttlMs": 600000}'],
  ["PUT /v1/keys/web/1?lease={id}", "here"],
  ["PUT /v1/keys/web/1?keepTtl", "there"],
  ["GET /v1/keys/web/1?metadata"],
  ["GET /v1/leases"],
  ["POST /v1/leases/{id}"],
  ["DELETE /v1/leases/{id}"],
  ["POST /v1/leases/{id}"],
  ["PUT /v1/keys/web/2?ttlMs=600000", "expires"],
  ["GET /v1/keys/web/2?metadata"],
  ["POST /v1/locks/jobs", '{"ttlMs": 600000, "value": "Ann"}'],
  ["POST /v1/locks/jobs", '{"ttlMs": 600000, "waitMs": 0}'],
  ["GET /v1/locks"],
  ["GET /v1/locks/jobs"],
  ["POST {url}"],
  ["DELETE {url}"],
  ["POST {url}"],
  ["GET /v1/search?contains=WEB"],
  ["GET /v1/search?contains=b&prefix=cfg/&separator=/"],
  ["GET /v1/history/cfg/a?values=false"],
  ["GET /v1/keys/cfg/a?metadata&values=false"],
  ["POST /v1/txn", '{"then": [{"op": "delete", "prefix": "web/", "limit": 1}]}'],
  ["POST /v1/leases", '{"ttlMs": 600000}', { "Idempotency-Key": "lease" }],
  ["POST /v1/leases", '{"ttlMs": 500000}', { "Idempotency-Key": "lease" }],
  ["GET /v1/whoami"],
  ["GET /v1/openapi.yaml"],
  ["GET /livez"],
  ["GET /readyz"],
];

export async function recordHttp(release: Release): Promise<void> {
  const exchanges = await converseOverHttp(await release.program("kv_server"), REQUESTS);
  writeFileSync(release.httpFile, JSON.stringify(exchanges));
}

/** The HTTP API returns the same statuses, headers and fields as the baseline. */
import { readFileSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_SERVER } from "../../support/child-programs.ts";
import { enterNamespaces } from "../../support/namespaces.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { ResultComparison, textChanges } from "../compatibility/changes.ts";
import { withoutAdditions } from "./additions.ts";
import { converseOverHttp, type HttpExchange } from "./http-transcript.ts";
import { BASELINE } from "./release.ts";

const lack = enterNamespaces();

function responseOf({ status, headers, body }: HttpExchange): object {
  return { status, headers, body };
}

function hasFieldsOf(today: object, expected: unknown): boolean {
  return isDeepStrictEqual(withoutAdditions(today, expected), expected);
}

testThatNeeds(lack, `every HTTP route of ${BASELINE.version} gives the same response today`, async () => {
  const released: HttpExchange[] = JSON.parse(readFileSync(BASELINE.httpFile, "utf8"));
  const today = await converseOverHttp(
    KV_SERVER,
    released.map(({ request }) => request),
  );
  const comparison = new ResultComparison(textChanges("http"));
  const differences = released.flatMap((exchange, at) => {
    const [line] = exchange.request;
    const before = JSON.stringify(responseOf(exchange));
    const now = responseOf(today[at]!);
    if (comparison.matches(line, before, (expected) => hasFieldsOf(now, JSON.parse(expected)))) return [];
    return `${line}\n--- ${BASELINE.version}\n${before}\n--- today\n${JSON.stringify(now)}`;
  });
  assert.ok(differences.length === 0, differences.join("\n\n"));
  assert.equal(comparison.stale, [], "stale entries in intended-changes.ts");
});

test.run();

/** The HTTP API returns the same statuses, headers and fields as each release that had it. */
import { readFileSync } from "node:fs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_SERVER } from "../../support/child-programs.ts";
import { enterNamespaces } from "../../support/namespaces.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { withoutAdditions } from "./additions.ts";
import { converseOverHttp, type HttpExchange } from "./http-transcript.ts";
import { RELEASED } from "./release.ts";

const lack = enterNamespaces();

for (const release of RELEASED.filter((one) => one.has("http.json"))) {
  testThatNeeds(lack, `every HTTP route of ${release.version} gives the same response today`, async () => {
    const released: HttpExchange[] = JSON.parse(readFileSync(release.httpFile, "utf8"));
    const today = await converseOverHttp(
      KV_SERVER,
      released.map(({ request }) => request),
    );
    for (const [at, exchange] of released.entries())
      assert.equal(withoutAdditions(today[at], exchange), exchange, exchange.request[0]);
  });
}

test.run();

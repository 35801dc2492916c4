/** The HTTP API returns the same statuses, headers and fields as each release that had it. */
import { readFileSync } from "node:fs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_SERVER } from "../../support/child-programs.ts";
import { enterNamespaces } from "../../support/namespaces.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { converseOverHttp, type HttpExchange } from "./http-transcript.ts";
import { RELEASED } from "./release.ts";

/** Removes the fields that were added since the release. Additional array elements stay, and so count as a difference. */
function withoutAdditions(today: unknown, released: unknown): unknown {
  if (!(today instanceof Object && released instanceof Object)) return today;
  if (Array.isArray(today)) return today.map((item, at) => withoutAdditions(item, Reflect.get(released, at)));
  return Object.fromEntries(
    Object.entries(released).map(([name, value]) => [
      name,
      withoutAdditions(Reflect.get(today, name), value),
    ]),
  );
}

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

import type { IncomingHttpHeaders } from "node:http";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { BrowserPolicy } from "../../../../src/kv/front/http/browser-policy.ts";
import { isProblem } from "../../native/support/problems.ts";

const OPTIONS = { names: ["kv.test"], origins: ["https://app.test"], hasTls: false, isLoopback: true };
const FIREFOX = {
  host: "kv.test:8080",
  "user-agent": "Mozilla/5.0 (X11; rv:140.0) Gecko/20100101 Firefox/140.0",
};
const policy = new BrowserPolicy(OPTIONS);

test("programs, the server's own pages and allowed origins are accepted on all paths", () => {
  for (const headers of [
    { host: "KV.test." },
    { host: "[::1]:1", "user-agent": "Mozilla/5.0 (Windows NT 10.0) PowerShell/7.4" },
    { ...FIREFOX, referer: "http://kv.test:8080/keys" },
    { ...FIREFOX, "sec-fetch-site": "none" },
    { ...FIREFOX, origin: "https://kv.test:8443", "sec-fetch-site": "same-origin" },
    { ...FIREFOX, origin: "https://app.test", "sec-fetch-site": "cross-site" },
    { host: "kv.test:443", origin: "https://kv.test" },
  ])
    for (const isForApi of [true, false]) assert.not.throws(() => policy.check(headers, isForApi));
});

test("a foreign or unknown page is rejected on all paths, and the message names the header", () => {
  const cases: [IncomingHttpHeaders, RegExp][] = [
    [{ host: "rebound.test" }, /Host.*--http-names/],
    [FIREFOX, /User-Agent/],
    [{ ...FIREFOX, referer: "http://kv.test:8081/" }, /Referer/],
    [{ ...FIREFOX, origin: "null" }, /Origin/],
    [{ ...FIREFOX, origin: "http://app.test" }, /Origin.*--http-origins/],
    [{ ...FIREFOX, "sec-fetch-site": "same-site" }, /Sec-Fetch-Site/],
  ];
  for (const [headers, message] of cases) {
    for (const isForApi of [true, false]) assert.throws(() => policy.check(headers, isForApi), message);
    assert.is(policy.corsHeaders(headers), undefined);
  }
});

test("another site may link to a page, but not to the API", () => {
  const link = { ...FIREFOX, "sec-fetch-site": "cross-site", "sec-fetch-mode": "navigate" };
  policy.check(link, false);
  assert.throws(() => policy.check(link, true), isProblem(403));
});

test("on a public address, only the API needs a known host name", () => {
  const open = new BrowserPolicy({ ...OPTIONS, isLoopback: false });
  open.check({ host: "alias.test" }, false);
  assert.throws(() => open.check({ host: "alias.test" }, true), isProblem(403));
});

test.run();

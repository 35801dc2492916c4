import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT } from "../../../tools/manifest.ts";
import { bundledNodeWarning, RELEASE_NODE_MAJOR } from "../../../tools/package/node-release.ts";

test("bundling a Node.js past its end of life causes a warning", () => {
  assert.is(bundledNodeWarning("26.15.1", new Date("2029-04-30T12:00Z")), undefined);
  assert.match(bundledNodeWarning("26.15.1", new Date("2029-05-01"))!, "end of life on 2029-04-30");
});

test("bundling another version than that of the releases causes a warning", () => {
  for (const version of ["24.16.0", "28.0.0"])
    assert.match(bundledNodeWarning(version, new Date("2027-01-01"))!, "build a release with Node.js 26");
});

test("the container has the same Node.js as the other packages", () => {
  const images = readFileSync(join(ROOT, "ops/Containerfile"), "utf8").matchAll(/^FROM \S+node:(\d+)/gm);
  assert.equal([...new Set([...images].map(([, major]) => Number(major)))], [RELEASE_NODE_MAJOR]);
});

test.run();

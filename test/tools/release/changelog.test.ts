import { test } from "uvu";
import * as assert from "uvu/assert";
import { releasedChangelog } from "../../../tools/release/changelog.ts";

const UPGRADE = "### When you upgrade\n\nNothing to do.\n\n";
const CHANGES = "### Changes by area\n\n- Faster.\n\n";

const changelog = (title: string, parts = UPGRADE + CHANGES) =>
  `# Changelog\n\n## ${title}\n\n${parts}## 1.0.0\n\n${UPGRADE}${CHANGES}`;

test("the unreleased section gets the version, and a second attempt keeps it", () => {
  assert.is(releasedChangelog(changelog("Unreleased"), "1.1.0"), changelog("1.1.0"));
  assert.is(releasedChangelog(changelog("1.1.0"), "1.1.0"), changelog("1.1.0"));
});

test("a version that is released, or has no section, is rejected", () => {
  assert.throws(() => releasedChangelog(changelog("Unreleased"), "1.0.0"), /already has the release 1\.0\.0/);
  assert.throws(() => releasedChangelog(changelog("1.1.0"), "1.2.0"), /must begin with/);
  assert.throws(() => releasedChangelog("", "1.2.0"), /must begin with/);
});

test("an incomplete section is rejected", () => {
  const release = (parts: string) => () => releasedChangelog(changelog("Unreleased", parts), "1.1.0");
  for (const parts of ["", UPGRADE, CHANGES])
    assert.throws(release(parts), /needs the part "When you upgrade"/);
  for (const parts of [CHANGES + UPGRADE, `${UPGRADE}### Other\n\n- Text.\n\n`])
    assert.throws(release(parts), /only these parts, in this order/);
  assert.throws(release(`${UPGRADE}### Changes by area\n\n`), /"Changes by area" in the changelog is empty/);
});

test.run();

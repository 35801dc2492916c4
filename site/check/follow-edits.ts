/** Checks which edits `npm run docs` follows. */
import { EventEmitter } from "node:events";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT } from "../../tools/manifest.ts";
import { followEdits } from "../.vitepress/follow-edits.ts";
import { readPage, writePage } from "../pages/paths.ts";

test("an edit updates its page, also outside the manual", () => {
  const watched: string[] = [];
  const watcher = Object.assign(new EventEmitter(), { add: (paths: string[]) => watched.push(...paths) });
  followEdits(watcher, assert.unreachable);
  for (const [source, page] of [
    ["docs/architecture.md", "docs/architecture.md"],
    ["CHANGELOG.md", "CHANGELOG.md"],
    ["idl/kv.x", "idl/kv.x.md"],
  ] as const) {
    assert.ok(watched.includes(join(ROOT, source)), source);
    const current = readPage(page);
    writePage(page, "The text before the edit");
    watcher.emit("change", join(ROOT, source));
    assert.is(readPage(page), current, source);
  }
});

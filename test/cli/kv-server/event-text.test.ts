import { test } from "uvu";
import * as assert from "uvu/assert";
import { describeEvent } from "../../../src/cli/kv-server/event-text.ts";

test("the note on an unusual file system names it, and says what the risk is", () => {
  for (const [fileSystem, name, note] of [
    ["network", "nfs", /network file system \(nfs\).*never start a second server/],
    ["ofProgram", "fuse", /user-space file system \(fuse\).*never start a second server/],
    ["copyOnWrite", "btrfs", /on btrfs.*may exit if the disk fills up/],
  ] as const)
    assert.match(describeEvent({ kind: "unusualDisk", fileSystem, name }), note);
});

test.run();

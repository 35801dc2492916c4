import { test } from "uvu";
import * as assert from "uvu/assert";
import { lineOf } from "../../../src/kv/events/events.ts";
import { KvSeverity } from "../../../src/kv/gen/kv.ts";

test("the note on an unusual file system names it, and says what the risk is", () => {
  for (const [fileSystem, name, note] of [
    ["network", "nfs", /network file system \(nfs\).*never start a second server/],
    ["ofProgram", "fuse", /user-space file system \(fuse\).*never start a second server/],
    ["copyOnWrite", "btrfs", /on btrfs.*may exit if the disk fills up/],
  ] as const)
    assert.match(lineOf({ kind: "unusualDisk", fileSystem, name }).text, note);
});

test("an event's table gives its severity and its name in the JSON log", () => {
  const lines = [
    lineOf({ kind: "elected", term: 2 }),
    lineOf({ kind: "peerLost", server: 2, address: "db2:9001" }),
    lineOf({ kind: "followerLags", server: 2 }),
    lineOf({ kind: "leaderless" }),
    lineOf({ kind: "shortage", of: "space", previous: null }),
    lineOf({ kind: "shortage", of: null, previous: "space" }),
    lineOf({ kind: "health", state: "fit", cause: "disk_low" }),
  ];
  const { KV_INFO, KV_WARNING, KV_ERROR } = KvSeverity;
  assert.equal(
    lines.map(({ event, severity }) => [event, severity]),
    [
      ["elected", KV_INFO],
      ["peerLost", KV_WARNING],
      ["finding", KV_WARNING],
      ["leaderless", KV_ERROR],
      ["shortage", KV_ERROR],
      ["shortage", KV_INFO],
      ["health", KV_WARNING],
    ],
  );
});

test.run();

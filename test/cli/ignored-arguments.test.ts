import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT, run } from "../support/child-programs.ts";

// Each line also has an unknown option, so a program that missed the mistake would still neither serve nor call.
for (const [line, problem] of [
  ["kv_server --id=1 --id=2", /--id takes one value/],
  ["kv_server --data-dir --insecure", /--data-dir needs a value/],
  ["kv_server -h localhost", /-h asks for the help/],
  ["nfsd-ts dir --port=1 --port=2", /--port takes one value/],
  ["rpcbind-ts --socket=a --no-socket", /--socket contradicts --no-socket/],
  ["rpcinfo-ts -T tcp -T udp", /-T takes one value/],
  ["rpcgen-ts a.x -DA -DB -o a.ts -o b.ts", /--output takes one value/],
  ["rpcgen-ts a.x -DA=1 -DA=2", /contradicts the earlier value 1/],
  ["rpcjson-ts template a.x -DA -DB -h", /the command was not run/],
] as const)
  test(`${line} is invalid usage`, async () => {
    const [program, ...args] = line.split(" ");
    const { code, stdout, stderr } = await run([
      process.execPath,
      join(ROOT, "bin", program!),
      ...args,
      "--unknown",
    ]);
    assert.match(stderr, problem);
    assert.equal([code, stdout], [program === "rpcinfo-ts" ? 1 : 2, ""]);
  });

test("--help after a word that selects an operation shows the help", async () => {
  const { code, stdout } = await run([
    process.execPath,
    join(ROOT, "bin/kv_client"),
    "bench",
    "put",
    "--help",
  ]);
  assert.match(stdout, /^Usage: kv_client bench/);
  assert.is(code, 0);
});

test.run();

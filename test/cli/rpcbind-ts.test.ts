import { CommanderError } from "commander";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { buildRpcbindProgram, type RpcbindRun } from "../../src/cli/rpcbind-ts/program.ts";
import { failureOfClass } from "../support/failure.ts";

async function parse(...args: readonly string[]): Promise<RpcbindRun> {
  let asked: RpcbindRun | undefined;
  const program = buildRpcbindProgram(async (run) => {
    asked = run;
  }).exitOverride();
  await program.parseAsync(args, { from: "user" });
  return asked!;
}

const PLAIN: RpcbindRun = {
  server: { hosts: [], port: 111, socketPath: "/run/rpcbind.sock", remoteCalls: false, stateFile: undefined },
  user: undefined,
  debug: false,
};

test("by itself it listens on loopback, on port 111 and rpcbind's socket, and passes nothing on for others", async () => {
  assert.equal(await parse(), PLAIN);
});

test("the flags of Debian's service, -w -f, and the others that users of rpcbind know", async () => {
  const stateFile = "/run/rpcbind/rpcbind.xdr";
  assert.equal(await parse("-w", "-f"), { ...PLAIN, server: { ...PLAIN.server, stateFile } });
  assert.equal(await parse("-wf"), { ...PLAIN, server: { ...PLAIN.server, stateFile } });
  assert.equal((await parse("-h", "10.0.0.7", "-h", "::")).server.hosts, ["10.0.0.7", "::"]);
  assert.is((await parse("-r")).server.remoteCalls, true);
  assert.is((await parse("-s")).user, "daemon");
  assert.is((await parse("-s", "--user", "_rpc")).user, "_rpc");
  assert.is((await parse("-d")).debug, true);
});

test("what only this one has: another port, another socket or none, another state file", async () => {
  assert.is((await parse("--port", "1111")).server.port, 1111);
  assert.is((await parse("--socket", "/tmp/r.sock")).server.socketPath, "/tmp/r.sock");
  assert.is((await parse("--no-socket")).server.socketPath, undefined);
  assert.is((await parse("-w", "--state-file=/tmp/r.xdr")).server.stateFile, "/tmp/r.xdr");
});

const WRONG: readonly (readonly [args: string[], message: string])[] = [
  [["-i"], "error: -i is not supported: other machines can never register programs"],
  [
    ["-h", "localhost"],
    "error: option '-h, --bind <address>' argument 'localhost' is invalid. It must be an IP address, such as 10.0.0.7 or ::.",
  ],
  [
    ["--port", "0"],
    "error: option '--port <number>' argument '0' is invalid. It must be a whole number from 1 to 65535.",
  ],
  [
    ["--port", "65536"],
    "error: option '--port <number>' argument '65536' is invalid. It must be a whole number from 1 to 65535.",
  ],
  [["start"], "error: too many arguments. Expected 0 arguments but got 1: start."],
  [["-x"], "error: unknown option '-x'"],
];

for (const [args, message] of WRONG) {
  test(`rpcbind-ts ${args.join(" ")} is refused`, async () => {
    assert.is((await failureOfClass(CommanderError, parse(...args))).message, message);
  });
}

test.run();

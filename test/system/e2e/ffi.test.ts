/** The programs and libraries that use `node:ffi` hide its warning, and run safely without the module. */
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvClient } from "../../../src/kv/index.ts";
import { connectRpcbind, RpcbindClient, RpcClient, tcpTransport } from "../../../src/oncrpc/index.ts";
import { KV_SERVER, ROOT, run, start } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/free-ports.ts";
import { lackOfLinux, testThatNeeds } from "../../support/needs.ts";
import { enterRpcbindNamespaces, withRpcbindProgram } from "../../support/rpcbind-programs.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const LACK = enterRpcbindNamespaces([]);
const WITHOUT_FFI = "--no-experimental-ffi";
const PROGRAM = { prog: 0x2000_0001, vers: 1, netid: "tcp" };
const PORT_20001 = "0.0.0.0.78.33";
const PORT_1000 = "0.0.0.0.3.232";

/** Starts a server, stores and reads a key, and returns all that the server has logged. */
async function logOfServer(nodeFlags: readonly string[]): Promise<string> {
  const [port] = await freePorts(1);
  const flags = ["--id=1", `--port=${port}`, `--data-dir=${scratchDirectory()}`];
  const server = start([process.execPath, ...nodeFlags, KV_SERVER, ...flags]);
  try {
    await using kv = new KvClient({ servers: [`localhost:${port}`], timeoutMs: 60_000 });
    await kv.put("a", "b");
    assert.is(Buffer.from((await kv.get("a"))!.value).toString(), "b");
  } finally {
    server.process.kill("SIGTERM");
  }
  const { code, stderr } = await server.ended;
  assert.is(code, 0, stderr);
  return stderr;
}

testThatNeeds(LACK, "kv_server prints no warning about node:ffi", async () => {
  assert.not.match(await logOfServer([]), /Experimental|ffi/i);
});

testThatNeeds(LACK, "without node:ffi, kv_server logs the consequence and serves", async () => {
  assert.match(await logOfServer([WITHOUT_FFI]), /cannot return freed memory .* without node:ffi/);
});

testThatNeeds(LACK, "rpcbind-ts identifies the superuser on its socket, and prints no warning", () =>
  withRpcbindProgram("ours", [], async (program) => {
    const rpcbind = await connectRpcbind();
    assert.is(await rpcbind.set({ ...PROGRAM, address: PORT_1000 }).finally(() => rpcbind.close()), true);
    assert.not.match(program.stderr(), /Experimental|cannot verify/);
  }),
);

testThatNeeds(LACK, "without node:ffi, rpcbind-ts believes no claim to be the superuser", () =>
  withRpcbindProgram(
    "ours",
    [],
    async (program) => {
      await eventually("it warns", () => /cannot verify the user IDs/.exec(program.stderr())?.[0]);
      const overSocket = await connectRpcbind();
      const rpc = new RpcClient(tcpTransport({ host: "127.0.0.1", port: 111 }));
      try {
        assert.is(await overSocket.set({ ...PROGRAM, address: PORT_1000 }), false);
        assert.is(await overSocket.set({ ...PROGRAM, address: PORT_20001 }), true);
        assert.is((await overSocket.dump()).find(({ prog }) => prog === PROGRAM.prog)?.owner, "unknown");
        assert.is(await overSocket.unset(PROGRAM), true);

        assert.is(await new RpcbindClient(rpc).set({ ...PROGRAM, address: PORT_1000 }), true);
        assert.is(await overSocket.unset(PROGRAM), false);
      } finally {
        overSocket.close();
        rpc.close();
      }
    },
    ["env", `NODE_OPTIONS=${WITHOUT_FFI}`],
  ),
);

testThatNeeds(lackOfLinux(), "the rpcbind library leaves the warnings of its host alone", async () => {
  const host = `
    import { RpcbindServer } from "sundial-kv/rpcbind";
    const { emitWarning } = process;
    process.on("warning", ({ message }) => console.log(message));
    const server = await RpcbindServer.start({ port: 0, socketPath: process.argv[1] });
    console.log(server.provesOwners, process.emitWarning === emitWarning);
    process.emitWarning("the host's own", "ExperimentalWarning");
    await server.stop();`;
  const command = [
    process.execPath,
    "--no-warnings",
    "--input-type=module",
    "-e",
    host,
    join(scratchDirectory(), "socket"),
  ];
  const { stdout, stderr } = await run(command, { cwd: ROOT });
  assert.is(stdout, "true true\nthe host's own\n", stderr);
});

test.run();

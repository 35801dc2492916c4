/** F(s *): a pointer as the only argument is the same to stock rpcgen and libtirpc as to us, in both directions. */
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { RpcClient, RpcServer, unixTransport } from "../../../src/oncrpc/index.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { runProgram, ServerProcess } from "../../support/program.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { compileGenerated, compileProgram, missingCPackages, rpcgen } from "../../support/stock-rpcgen.ts";
import { PointerV1Client, pointerV1Service } from "./gen/pointer.ts";

const C = join(dirname(fileURLToPath(import.meta.url)), "c");
const LACK = lackOf(missingCPackages());

let built: string | undefined;

function program(): string {
  if (built === undefined) {
    const directory = scratchDirectory();
    const { xdr, client, dispatch } = rpcgen(join(C, "pointer.x"), directory);
    const objects = compileGenerated([xdr, client, dispatch], directory);
    built = compileProgram(join(C, "pointer.c"), objects, directory);
  }
  return built;
}

testThatNeeds(LACK, "our client calls a server in C", async () => {
  const path = join(scratchDirectory(), "c.sock");
  const server = new ServerProcess(program(), ["server", path]);
  const rpc = new RpcClient(unixTransport(path));
  try {
    await server.prints(/^ready$/m);
    const client = new PointerV1Client(rpc);
    assert.is(await client.difference({ first: 5, second: 7 }), -2);
    assert.equal(await client.swap({ first: 5, second: 7 }), { first: 7, second: 5 });
  } finally {
    rpc.close();
    await server.kill();
  }
});

testThatNeeds(LACK, "a client in C calls our server", async () => {
  const path = join(scratchDirectory(), "ts.sock");
  const service = pointerV1Service({
    difference: ({ first, second }) => first - second,
    swap: ({ first, second }) => ({ first: second, second: first }),
  });
  const server = new RpcServer({ services: [service] });
  try {
    await server.listenUnix(path);
    const result = await runProgram(program(), ["client", path, "5", "7"]);
    assert.equal(result, { exitCode: 0, stdout: "-2 7 5\n", stderr: "" });
  } finally {
    await server.close();
  }
});

test.run();

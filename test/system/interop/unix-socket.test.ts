/** libtirpc over Unix-domain sockets, as client and as server. */
import { once } from "node:events";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { RpcAcceptedError, RpcClient, RpcServer, unixTransport } from "../../../src/oncrpc/index.ts";
import { run, start } from "../../support/child-programs.ts";
import { failureOfClass } from "../../support/failure.ts";
import fc from "../../support/fast-check.ts";
import { everything } from "../../support/gauntlet/arbitrary-gauntlet.ts";
import { gauntletServices } from "../../support/gauntlet/gauntlet-service.ts";
import { GauntletV2Client } from "../../support/gauntlet/gen/gauntlet.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { compileGenerated, compileProgram, missingCPackages, rpcgen } from "../../support/stock-rpcgen.ts";

const HERE = dirname(fileURLToPath(import.meta.url));
const IDL = join(HERE, "..", "..", "support", "gauntlet", "gauntlet.x");
const LACK = lackOf(missingCPackages());
const CALLS = 500;

let built: string | undefined;

function program(): string {
  if (built === undefined) {
    const directory = scratchDirectory();
    const { xdr, client, dispatch } = rpcgen(IDL, directory);
    const objects = compileGenerated([xdr, client, dispatch], directory);
    built = compileProgram(join(HERE, "c", "unix-gauntlet.c"), objects, directory);
  }
  return built;
}

testThatNeeds(LACK, "a C client calls our server over a Unix-domain socket", async () => {
  const command = program();
  const path = join(scratchDirectory(), "rpc.sock");
  const transports = new Set<string>();
  const server = new RpcServer({
    services: gauntletServices(),
    authenticate: ({ credential, transport }) => {
      transports.add(`${transport} ${credential.flavor}`);
      return { credential };
    },
  });
  await server.listenUnix(path);
  const { stdout, stderr, code } = await run([command, "client", path, String(CALLS)]);
  await server.close();
  assert.equal({ stdout, stderr, code }, { stdout: `${CALLS} calls\n`, stderr: "", code: 0 });
  assert.equal([...transports], ["unix sys"]);
  assert.not.ok(existsSync(path));
});

testThatNeeds(LACK, "our client calls a C server over a Unix-domain socket", async () => {
  const path = join(scratchDirectory(), "c.sock");
  const server = start([program(), "server", path]);
  const [line] = await once(createInterface(server.process.stdout!), "line");
  assert.is(line, "ready");
  const rpc = new RpcClient(unixTransport(path));
  const client = new GauntletV2Client(rpc);
  const values = await fc.sample(everything, { numRuns: CALLS, seed: 11 });
  for (const value of values) assert.equal(await client.everything(value), value);
  // Many at a time, too: the replies come in order, but the client does not rely on it.
  assert.equal(await Promise.all(values.map((value) => client.everything(value))), values);
  assert.is((await failureOfClass(RpcAcceptedError, client.fail(0))).code, "SYSTEM_ERR");
  rpc.close();
  server.process.kill("SIGKILL");
  await server.ended;
});

test.run();

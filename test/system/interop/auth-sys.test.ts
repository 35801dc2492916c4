/** The credential that `authSys` makes is the one that programs on libtirpc get by `authsys_create_default`. */
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { AuthStat, authSys, type Credential, RpcServer } from "../../../src/oncrpc/index.ts";
import { ECHO_PROG, ECHO_VERS, echoService } from "../../support/echo-service.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { runProgram } from "../../support/program.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { compileProgram, missingCPackages } from "../../support/stock-rpcgen.ts";

const SOURCE = join(dirname(fileURLToPath(import.meta.url)), "c", "auth-sys.c");

testThatNeeds(lackOf(missingCPackages()), "authSys says what authsys_create_default says", async () => {
  const program = compileProgram(SOURCE, [], scratchDirectory());
  const claims: Credential[] = [];
  const server = new RpcServer({
    services: [echoService()],
    authenticate: ({ credential }) => {
      claims.push(credential);
      return AuthStat.AUTH_OK;
    },
  });
  try {
    const { port } = await server.listen();
    const { stderr } = await runProgram(program, [port, ECHO_PROG, ECHO_VERS].map(String));
    assert.is(stderr, "");
  } finally {
    await server.close();
  }
  const [claim] = claims;
  assert.ok(claim?.flavor === "sys");
  // The group of the process may stand among the others as well.
  const gids = claim.gids.filter((group) => group !== claim.gid);
  assert.equal({ ...claim, gids, stamp: 0 }, authSys({ stamp: 0 }));
});

test.run();

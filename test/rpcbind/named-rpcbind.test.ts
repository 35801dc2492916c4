/** A private rpcbind runs beside the system's, in a network and a /run of the test's own. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { runRpcinfo } from "../../src/cli/rpcinfo-ts/program.ts";
import {
  boundTransport,
  connectRpcbind,
  RPCBIND_SOCKET,
  RpcbindClient,
  RpcClient,
  RpcServer,
  RpcTransportError,
  registerWithRpcbind,
} from "../../src/oncrpc/index.ts";
import { RpcbindServer } from "../../src/rpcbind/index.ts";
import { ECHO_PROG, ECHO_VERS, echoService } from "../support/echo-service.ts";
import { failureOfClass } from "../support/failure.ts";
import { testThatNeeds } from "../support/needs.ts";
import { enterRpcbindNamespaces } from "../support/rpcbind-programs.ts";
import { withRpcbind } from "../support/rpcbind-server.ts";

const LACK = enterRpcbindNamespaces([]);
const ECHO_TCP = { prog: ECHO_PROG, vers: ECHO_VERS, netid: "tcp" };

testThatNeeds(LACK, "a named port or socket never leads to the system's rpcbind", () =>
  withRpcbind({}, async ({ port, overTcp }) => {
    const system = await RpcbindServer.start({ socketPath: RPCBIND_SOCKET });
    const server = new RpcServer({ services: [echoService()] });
    const client = new RpcClient(boundTransport({ prog: ECHO_PROG, vers: ECHO_VERS, rpcbindPort: port }));
    const named = new RpcbindClient(overTcp());
    try {
      const at = await server.listen();
      await registerWithRpcbind([{ ...ECHO_TCP, at }], { port });
      assert.is(await named.getPort(ECHO_TCP), at.port);
      await client.connect();

      const streams = { writeOutput: assert.unreachable, writeError: assert.unreachable };
      await runRpcinfo(["-d", `--port=${port}`, String(ECHO_PROG), String(ECHO_VERS)], streams);
      assert.is(await named.getPort(ECHO_TCP), undefined);

      await failureOfClass(RpcTransportError, connectRpcbind({ socketPath: "/run/missing.sock" }));
    } finally {
      client.close();
      await server.close();
      await system.stop();
    }
  }),
);

test.run();

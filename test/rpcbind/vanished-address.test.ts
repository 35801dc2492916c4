// test-mostly-waits
/** Registrations whose server does not respond to the ping. */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  RpcBindingError,
  RpcbindClient,
  registerWithRpcbind,
  type ServedProgram,
} from "../../src/oncrpc/index.ts";
import { ECHO_PROG, ECHO_VERS } from "../support/echo-service.ts";
import { failureOfClass } from "../support/failure.ts";
import { enterNamespaces } from "../support/namespaces.ts";
import { testThatNeeds } from "../support/needs.ts";
import { addressOf, withRpcbind } from "../support/rpcbind-server.ts";

const lack = enterNamespaces();

function at(host: string, port: number): ServedProgram {
  return { prog: ECHO_PROG, vers: ECHO_VERS, netid: "tcp", at: { host, port } };
}

testThatNeeds(lack, "a registration at an address that has left the machine is replaced", () =>
  withRpcbind({}, async (rpcbind) => {
    const commands = [
      "link add near type veth peer name far",
      "address add 10.77.0.1/24 dev near",
      "link set near up",
      "link set far up",
    ];
    execFileSync("ip", ["-batch", "-"], { input: commands.join("\n") });
    await registerWithRpcbind([at("10.77.0.100", 9001)], addressOf(rpcbind));
    await registerWithRpcbind([at("10.77.0.1", 9001)], addressOf(rpcbind));
    const entries = await new RpcbindClient(rpcbind.overUnix()).dump();
    assert.equal(
      entries.filter(({ prog }) => prog === ECHO_PROG).map(({ address }) => address),
      ["10.77.0.1.35.41"],
    );
  }),
);

testThatNeeds(
  lack,
  "a silent server on this machine keeps its registration, and the error has a remedy",
  () =>
    withRpcbind({}, async (rpcbind) => {
      const silent = createServer((socket) => socket.resume()).listen(9001, "127.0.0.2");
      await once(silent, "listening");
      await registerWithRpcbind([at("127.0.0.2", 9001)], addressOf(rpcbind));
      const error = await failureOfClass(
        RpcBindingError,
        registerWithRpcbind([at("127.0.0.1", 9002)], addressOf(rpcbind)),
      );
      assert.match(error.message, "rpcinfo -d");
      silent.close();
    }),
);

test.run();

import { once } from "node:events";
import { connect } from "node:net";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { HttpServer, plain } from "../../../src/kv/monitor/http.ts";
import { freePorts } from "../../support/free-ports.ts";

test("connections that say nothing do not keep a probe out", async () => {
  const address = { host: "127.0.0.1", port: (await freePorts(1))[0]! };
  const server = await HttpServer.listen(address, async () => plain(200, "ok"));
  const silent = Array.from({ length: 100 }, () => connect(address).on("error", () => {}));
  try {
    await Promise.all(silent.map((socket) => once(socket, "connect")));
    assert.is(await (await fetch(`http://127.0.0.1:${address.port}/livez`)).text(), "ok\n");
  } finally {
    for (const socket of silent) socket.destroy();
    await server.close();
  }
});

test.run();

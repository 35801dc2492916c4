import { test } from "uvu";
import * as assert from "uvu/assert";
import type { ServerEvent } from "../../../src/kv/events/events.ts";
import { ClientPort, type PortOptions } from "../../../src/kv/front/client-port.ts";
import { KV_GET, KV_STATUS, KvConsistency, KvStatus } from "../../../src/kv/gen/kv.ts";
import { handlersFrom } from "../../../src/kv/protocol/handlers.ts";
import { Access } from "../../../src/kv/protocol/model/access.ts";
import { RpcAcceptedError, RpcClient } from "../../../src/oncrpc/index.ts";
import { failureOfClass } from "../../support/failure.ts";

async function withPort(
  options: Partial<PortOptions>,
  body: (port: ClientPort, client: RpcClient) => Promise<void>,
): Promise<void> {
  const defaults = { advertise: "127.0.0.1:1", connectionsLimit: 10, requestTimeoutMs: 30_000, onEvent() {} };
  const port = new ClientPort({ ...defaults, ...options } as PortOptions, {
    engine: "native",
    dataFiles: 0,
    forServers: [],
  });
  const client = new RpcClient(port.transportFor({ peer: "client.test:1", tls: undefined }));
  await body(port, client).finally(() => {
    client.close();
    return port.close();
  });
}

test("a call before the port has an engine fails, and is reported with its caller", () => {
  const events: ServerEvent[] = [];
  return withPort({ onEvent: (event) => events.push(event) }, async (_port, client) => {
    assert.is((await failureOfClass(RpcAcceptedError, client.call(KV_STATUS, undefined))).code, "SYSTEM_ERR");
    const failure = events.find((event) => event.kind === "callFailed");
    assert.equal(
      [failure?.peer, String(failure?.error)],
      ["client.test:1", "TypeError: the port has no engine yet"],
    );
  });
});

test("a call that waits too long for an overloaded engine gets KV_BUSY with the engine's header", () =>
  withPort({ requestTimeoutMs: 1 }, async (port, client) => {
    const header = { cluster: 7, server: 2, term: 3, revision: 4 };
    const rights = { access: new Access(), catchUp: async () => true, header };
    port.serve({ kv: handlersFrom(() => () => assert.unreachable()), rights });
    port.fairness.window.admits = () => false;
    port.fairness.window.scheduleStart = () => {};
    const args = { key: Buffer.from("key"), revision: 0, consistency: KvConsistency.KV_LINEARIZABLE };
    const response = await client.call(KV_GET, args);
    assert.equal([response.header, response.result.status], [header, KvStatus.KV_BUSY]);
  }));

test.run();

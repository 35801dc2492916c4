/** Clients that are given a host name. The resolver is simulated. */
import dns from "node:dns";
import { mock } from "node:test";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  boundTransport,
  RpcBindingError,
  RpcClient,
  RpcServer,
  RpcTransportError,
  RpcUdpClient,
  tcpTransport,
} from "../../src/oncrpc/index.ts";
import { ECHO, echoService, NULL } from "../support/echo-service.ts";
import { failureOfClass } from "../support/failure.ts";
import { withRpcbind } from "../support/rpcbind-server.ts";
import { withMocks } from "../support/with-mocks.ts";

const LOOPBACK = [{ address: "127.0.0.1", family: 4 }];

test("a UDP client calls the address that its host name resolves to", async () => {
  const server = new RpcServer({ services: [echoService()] });
  const { port } = await server.listenUdp({ host: "127.0.0.1", port: 0 });
  const install = () => mock.method(dns.promises, "lookup", async () => LOOPBACK);
  await withMocks(install, async () => {
    const client = new RpcUdpClient({ host: "udp.invalid", port });
    assert.equal([...(await client.call(ECHO, Uint8Array.of(7)).finally(() => client.close()))], [7]);
  }).finally(() => server.close());
});

test("a resolver that throws fails the connection", async () => {
  const install = () =>
    mock.method(dns, "lookup", () => {
      throw new Error("the resolver failed");
    });
  await withMocks(install, async () => {
    const client = new RpcClient(tcpTransport({ host: "throwing.invalid", port: 1 }));
    const error = await failureOfClass(RpcTransportError, client.connect());
    client.close();
    assert.is(error.code, "CONNECT_FAILED");
    assert.match(error.message, "the resolver failed");
  });
});

for (const [problem, lookup] of [
  ["cannot be resolved", () => Promise.reject(new Error("the resolver failed"))],
  ["fails too", async () => [...LOOPBACK, { address: "::1", family: 6 }]],
] as const)
  test(`boundTransport reports rpcbind's first answer if the other address family ${problem}`, () =>
    withRpcbind({ hosts: ["127.0.0.1"] }, async ({ port }) => {
      const install = (): void => {
        mock.method(dns, "lookup", (_host: string, _options: object, done: (...results: unknown[]) => void) =>
          done(null, LOOPBACK),
        );
        mock.method(dns.promises, "lookup", lookup);
      };
      await withMocks(install, async () => {
        const target = { prog: ECHO.prog, vers: ECHO.vers, host: "bound.invalid", rpcbindPort: port };
        const client = new RpcClient(boundTransport(target));
        const { cause } = await failureOfClass(RpcTransportError, client.call(NULL, undefined));
        client.close();
        assert.instance(cause, RpcBindingError);
        assert.match(String(cause), `127.0.0.1:${port}`);
      });
    }));

test.run();

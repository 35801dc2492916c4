// test-alone
import { Socket } from "node:net";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { RpcClient, RpcServer, tcpTransport, tlsTransport } from "../../../src/oncrpc/index.ts";
import { echoService, NULL } from "../../support/echo-service.ts";

const { setKeepAlive } = Socket.prototype;

test.after.each(() => {
  Socket.prototype.setKeepAlive = setKeepAlive;
});

for (const tcpKeepAlive of [undefined, false])
  test(`tcpKeepAlive: ${tcpKeepAlive} applies to servers and transports`, async () => {
    const probing = new Set<Socket>();
    Socket.prototype.setKeepAlive = function (this: Socket, enable?: boolean): Socket {
      if (enable) probing.add(this);
      return this;
    };
    const server = new RpcServer({ services: [echoService()], tcpKeepAlive });
    const address = await server.listen();
    for (const transport of [
      tcpTransport(address, { tcpKeepAlive }),
      tlsTransport(address, { prog: NULL.prog, vers: NULL.vers, mode: "try", tcpKeepAlive }),
    ]) {
      const client = new RpcClient(transport);
      await client.call(NULL, undefined);
      client.close();
    }
    await server.close();
    assert.is(probing.size, tcpKeepAlive === false ? 0 : 4);
  });

test.run();

/** Values that C programs send, although RFC 4506 does not allow them. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type AuthStat, authStatCodec } from "../../../src/oncrpc/gen/rpc.ts";
import {
  broadcast,
  type HostPort,
  type Procedure,
  RpcAcceptedError,
  RpcClient,
  RpcProtocolError,
  RpcServer,
  type RpcServerOptions,
  RpcUdpClient,
  tcpTransport,
} from "../../../src/oncrpc/index.ts";
import { boolCodec, type Codec, int32Codec, XdrError } from "../../../src/xdr/index.ts";
import { ECHO, echoService } from "../../support/echo-service.ts";
import { failureOfClass } from "../../support/failure.ts";

const INT: Procedure<number, number> = { ...ECHO, args: int32Codec, result: int32Codec };
const INT_TO_BOOL: Procedure<number, boolean> = { ...INT, result: boolCodec };

/** Runs a server that echoes one type, and a client with the same `xdr` options. */
async function withEcho<T>(
  codec: Codec<T>,
  options: Partial<RpcServerOptions>,
  use: (client: RpcClient, udp: HostPort) => Promise<void>,
): Promise<void> {
  const row = { procedure: { ...ECHO, args: codec, result: codec }, handler: (value: T) => value };
  const services = [{ ...echoService(), procedures: new Map([[ECHO.proc, row]]) }];
  const server = new RpcServer({ services, onDroppedCall: () => {}, ...options });
  const client = new RpcClient(tcpTransport(await server.listen()), { xdr: options.xdr });
  try {
    await use(client, await server.listenUdp());
  } finally {
    client.close();
    await server.close();
  }
}

test("clients read any nonzero bool as true, also if other xdr options are set", () =>
  withEcho(
    int32Codec,
    { xdr: { depthLimit: 5, allowAnyBool: undefined } },
    async (client, { host, port }) => {
      assert.is(await client.call(INT_TO_BOOL, 4), true);
      const udp = new RpcUdpClient({ host, port });
      assert.is(await udp.call(INT_TO_BOOL, 4).finally(() => udp.close()), true);
      const replies = broadcast(INT_TO_BOOL, 4, { addresses: [host], port });
      assert.is((await replies.next()).value?.result, true);
      await replies.return();
    },
  ));

test("allowAnyBool: false makes servers and clients strict", async () => {
  const strict = { xdr: { allowAnyBool: false } };
  await withEcho(boolCodec, strict, async (client) => {
    assert.is((await failureOfClass(RpcAcceptedError, client.call(INT, 4))).code, "GARBAGE_ARGS");
  });
  await withEcho(int32Codec, strict, async (client) => {
    const error = await failureOfClass(RpcProtocolError, client.call(INT_TO_BOOL, 4));
    assert.match(error.message, "allowAnyBool: true");
  });
});

test("a server that accepts unknown enum values sends them, and a client's error names the remedy", () =>
  withEcho(authStatCodec, { xdr: { allowUnknownEnums: true } }, async (client, address) => {
    assert.is(await client.call(INT, 99), 99);
    const udp = new RpcUdpClient(address);
    assert.is(await udp.call(INT, 99).finally(() => udp.close()), 99);
    const error = await failureOfClass(
      XdrError,
      client.call({ ...INT, args: authStatCodec }, 99 as AuthStat),
    );
    assert.is(
      error.message,
      "auth_stat: 99 is not a member of the enum; " +
        "a server can send it with code from the current rpcgen-ts; otherwise, add the value to the enum in the .x file",
    );
  }));

test("code from an earlier compiler still sends members, and its error for other values names the remedy", async () => {
  const member = (value: number): number => {
    if (value === 1) return value;
    throw new XdrError("XDR_BAD_ENUM", `${value} is not a member of the enum`, "one");
  };
  const codec: Codec<number> = {
    encode: (writer, value) => writer.int32(member(value), "one"),
    decode: (reader) => reader.enumValue(member, "one"),
  };
  const errors: unknown[] = [];
  const options = {
    xdr: { allowUnknownEnums: true },
    onHandlerError: (error: unknown) => errors.push(error),
  };
  await withEcho(codec, options, async (client) => {
    assert.is(await client.call(INT, 1), 1);
    await failureOfClass(RpcAcceptedError, client.call(INT, 99));
  });
  assert.equal(errors.map(String), [
    "XdrError: one: 99 is not a member of the enum; a server can send it with code from the current rpcgen-ts; otherwise, add the value to the enum in the .x file",
  ]);
});

test.run();

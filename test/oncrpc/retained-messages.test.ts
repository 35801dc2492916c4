import { test } from "uvu";
import * as assert from "uvu/assert";
import { memoryTransport, RpcClient, RpcServer } from "../../src/oncrpc/index.ts";
import type { XdrWriter } from "../../src/xdr/index.ts";
import { echoReply, xidOf } from "../support/echo-messages.ts";
import { ECHO, echoService } from "../support/echo-service.ts";
import { isRetained } from "../support/garbage.ts";
import { record } from "../support/raw-peer.ts";
import { ScriptedServer } from "../support/scripted-server.ts";

/** Too large for the pool of small buffers, which would keep a message in memory by itself. */
const DATA = new Uint8Array(50_000);
/** Only through a view can a test see the buffer of the message. */
const xdr = { views: true };

test("an idle client does not keep its last reply in memory", async () => {
  const server = new ScriptedServer();
  const client = server.client({ xdr });
  const exchange = async (): Promise<WeakRef<object>> => {
    const reply = client.call(ECHO, DATA);
    const peer = await server.peer(0);
    const [call] = await peer.receive(1);
    peer.send(record(echoReply(xidOf(call!), DATA)));
    return new WeakRef((await reply).buffer);
  };
  assert.not(await isRetained(await exchange()));
  client.close();
});

test("a client does not keep the buffer of a call that it made before it was connected", async () => {
  const server = new RpcServer({ services: [echoService()] });
  const client = new RpcClient(memoryTransport((stream) => server.serve(stream)));
  let buffer: WeakRef<object> | undefined;
  const encode = (writer: XdrWriter, data: Uint8Array): void => {
    ECHO.args.encode(writer, data);
    buffer = new WeakRef(writer.view().buffer);
  };
  await client.call({ ...ECHO, args: { ...ECHO.args, encode } }, DATA);
  assert.not(await isRetained(buffer!));
  client.close();
  await server.close();
});

test("an idle server does not keep its last call in memory", async () => {
  let call: WeakRef<object> | undefined;
  const service = echoService((data) => {
    call = new WeakRef(data.buffer);
    return DATA;
  });
  const server = new RpcServer({ services: [service], xdr });
  const client = new RpcClient(memoryTransport((stream) => server.serve(stream)));
  await client.call(ECHO, DATA);
  assert.not(await isRetained(call!));
  client.close();
  await server.close();
});

test("with oneCallAtATime, an idle connection does not keep its last call in memory", async () => {
  let call: WeakRef<object> | undefined;
  const service = echoService((data) => {
    call = new WeakRef(data.buffer);
    return DATA;
  });
  const server = new RpcServer({ services: [service], oneCallAtATime: true, xdr });
  const client = new RpcClient(memoryTransport((stream) => server.serve(stream)));
  await client.call(ECHO, DATA);
  assert.not(await isRetained(call!));
  client.close();
  await server.close();
});

test.run();

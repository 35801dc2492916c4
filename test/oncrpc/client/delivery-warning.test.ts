// test-alone
import { PassThrough } from "node:stream";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { duplexStream, RpcClient, streamTransport } from "../../../src/oncrpc/index.ts";
import { NULL } from "../../support/echo-service.ts";
import { turns, until } from "../../support/until.ts";

for (const error of [new Error("reset"), undefined])
  test(`delivery after close() ${error ? "warns after a reset" : "is silent after a normal end"}`, async () => {
    const warnings: string[] = [];
    const collect = ({ message }: Error): void => void warnings.push(message);
    process.on("warning", collect);
    const socket = new PassThrough({
      transform: (_chunk, _encoding, done) => done(),
      flush: (done) => done(error),
    });
    const client = new RpcClient(streamTransport(duplexStream(socket)));
    await client.send(NULL, undefined);
    client.close();
    await until(() => socket.closed, "the connection has ended");
    await turns(2);
    process.off("warning", collect);
    assert.is(warnings.filter((message) => message.includes("may be lost")).length, error ? 1 : 0);
  });

test.run();

import { spawn } from "node:child_process";
import { once } from "node:events";
import {
  existsSync,
  linkSync,
  lstatSync,
  readdirSync,
  readFileSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  type CallContext,
  RpcClient,
  RpcServer,
  RpcTransportError,
  unixTransport,
} from "../../../src/oncrpc/index.ts";
import { bytes } from "../../support/bytes.ts";
import { ECHO, type EchoHandler, echoService } from "../../support/echo-service.ts";
import { failureOfClass } from "../../support/failure.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

async function withSocket(
  use: (path: string, listen: (handler?: EchoHandler) => Promise<RpcServer>) => Promise<void>,
): Promise<void> {
  const path = join(scratchDirectory(), "rpc.sock");
  const servers: RpcServer[] = [];
  try {
    await use(path, async (handler) => {
      const server = new RpcServer({ services: [echoService(handler)] });
      servers.push(server);
      await server.listenUnix(path);
      return server;
    });
  } finally {
    for (const server of servers) await server.close();
  }
}

/** Makes the socket file of a server that was killed. */
async function leaveBehind(path: string): Promise<void> {
  const script = "require('net').createServer().listen(process.argv[1], () => console.log('ready'))";
  const killed = spawn(process.execPath, ["-e", script, path], { stdio: ["ignore", "pipe", "inherit"] });
  await once(killed.stdout, "data");
  killed.kill("SIGKILL");
  await once(killed, "exit");
  assert.ok(existsSync(path));
}

async function echo(path: string): Promise<void> {
  const client = new RpcClient(unixTransport(path));
  assert.equal(await client.call(ECHO, bytes("0102")), bytes("0102"));
  client.close();
}

test("a Unix-domain socket carries calls, and the handler sees what it is", () =>
  withSocket(async (path, listen) => {
    let context: CallContext | undefined;
    await listen((data, given) => {
      context = given;
      return data;
    });
    await echo(path);
    assert.equal([context?.transport, context?.peer], ["unix", path]);
  }));

test("closing the server removes the file of its socket", () =>
  withSocket(async (path, listen) => {
    const server = await listen();
    assert.ok(existsSync(path));
    await server.close();
    assert.not.ok(existsSync(path));
    const client = new RpcClient(unixTransport(path));
    const error = await failureOfClass(RpcTransportError, client.call(ECHO, bytes("")));
    assert.is(error.code, "CONNECT_FAILED");
    assert.match(error.message, path);
    client.close();
  }));

test("the socket file of a server that was killed is replaced", () =>
  withSocket(async (path, listen) => {
    await leaveBehind(path);
    await listen();
    await echo(path);
  }));

test("the socket of a server that lives is left to it", () =>
  withSocket(async (path, listen) => {
    await listen();
    const error = await failureOfClass(RpcTransportError, listen());
    assert.is(error.code, "LISTEN_FAILED");
    assert.is(error.message, `cannot listen on ${path}: another server listens there`);
    await echo(path);
  }));

test("a file that is no socket is not touched", () =>
  withSocket(async (path, listen) => {
    writeFileSync(path, "precious");
    const error = await failureOfClass(RpcTransportError, listen());
    assert.is(error.message, `cannot listen on ${path}: the file exists and is not a socket`);
    assert.is(readFileSync(path, "utf8"), "precious");
  }));

test("closing the server leaves the socket alone that another server has put in the place of its own", () =>
  withSocket(async (path, listen) => {
    const first = await listen();
    unlinkSync(path);
    await listen();
    await first.close();
    await echo(path);
  }));

test("of several servers that find the socket of a killed one, one gets the name, and keeps it", () =>
  withSocket(async (path, listen) => {
    for (let round = 0; round < 5; round++) {
      await leaveBehind(path);
      const outcomes = await Promise.allSettled(Array.from({ length: 8 }, () => listen()));
      const winners = outcomes.flatMap((one) => (one.status === "fulfilled" ? [one.value] : []));
      assert.is(winners.length, 1);
      for (const one of outcomes) {
        if (one.status === "fulfilled") continue;
        assert.instance(one.reason, RpcTransportError);
        assert.is(one.reason.message, `cannot listen on ${path}: another server listens there`);
      }
      await echo(path);
      assert.equal(readdirSync(dirname(path)), ["rpc.sock"]);
      await winners[0]!.close();
      assert.equal(readdirSync(dirname(path)), []);
    }
  }));

test("a server that was killed while it took the place of another is told of, with the file to remove", () =>
  withSocket(async (path, listen) => {
    await leaveBehind(path);
    const claim = `${path}.${lstatSync(path).ino}`;
    linkSync(path, claim);
    const error = await failureOfClass(RpcTransportError, listen());
    assert.match(error.message, `remove ${claim}`);
    unlinkSync(claim);
    await listen();
    await echo(path);
  }));

test("several servers that start in a place where there was none: one gets it", () =>
  withSocket(async (path, listen) => {
    const outcomes = await Promise.allSettled(Array.from({ length: 8 }, () => listen()));
    assert.is(outcomes.filter(({ status }) => status === "fulfilled").length, 1);
    await echo(path);
  }));

test("what can be no path of a socket is refused, to servers and to clients", async () => {
  const refusals = [
    ["", '"": the path is empty'],
    ["\0name", '"\\u0000name": it has to be the path of a file, not an abstract name'],
    ["/tmp/a\0b", '"/tmp/a\\u0000b": the path has a zero byte'],
  ] as const;
  const server = new RpcServer({ services: [echoService()] });
  for (const [path, problem] of refusals) {
    const atServer = await failureOfClass(RpcTransportError, server.listenUnix(path));
    assert.equal([atServer.code, atServer.message], ["LISTEN_FAILED", `cannot listen on ${problem}`]);
    const client = new RpcClient(unixTransport(path));
    const atClient = await failureOfClass(RpcTransportError, client.connect());
    assert.equal([atClient.code, atClient.message], ["CONNECT_FAILED", `cannot connect to ${problem}`]);
    client.close();
  }
  await server.close();
});

test("a path that is a number is a path, in the working directory", async () => {
  const home = process.cwd();
  process.chdir(scratchDirectory());
  const server = new RpcServer({ services: [echoService()] });
  try {
    await server.listenUnix("8080");
    assert.equal(readdirSync("."), ["8080"]);
    await echo("8080");
  } finally {
    await server.close();
    process.chdir(home);
  }
});

test("unix(7): a path of more than 107 bytes is refused, not cut off", async () => {
  const path = join(scratchDirectory(), "s".repeat(108));
  const server = new RpcServer({ services: [echoService()] });
  const error = await failureOfClass(RpcTransportError, server.listenUnix(path));
  assert.match(error.message, `the path has ${path.length} bytes, 107 is the limit`);
  await server.close();
});

test("a server answers on TCP and on a Unix-domain socket at a time", () =>
  withSocket(async (path, listen) => {
    const server = await listen();
    const { port } = await server.listen();
    assert.is(server.address?.port, port);
    await echo(path);
  }));

test("a path in a directory that does not exist is said to be so", () =>
  withSocket(async (path) => {
    const server = new RpcServer({ services: [] });
    const error = await failureOfClass(RpcTransportError, server.listenUnix(`${path}/no/where`));
    assert.is(error.code, "LISTEN_FAILED");
    assert.is(error.message, `cannot listen on ${path}/no/where: there is no directory ${path}/no`);
    writeFileSync(path, "a file");
    const inFile = await failureOfClass(RpcTransportError, server.listenUnix(`${path}/nowhere`));
    assert.is(inFile.message, `cannot listen on ${path}/nowhere: there is no directory ${path}`);
    await server.close();
  }));

test.run();

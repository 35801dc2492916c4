import { once } from "node:events";
import { existsSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { HELPERS, PeerCredentials } from "../../src/rpcbind/peer-credentials.ts";
import { start } from "../support/child-programs.ts";
import { testThatNeeds } from "../support/needs.ts";
import { asUser, lackOfOtherUser, SOMEBODY_ELSE } from "../support/other-user.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";

/** A client that says "ping", prints the answer, and ends. */
const PING = `
const socket = require("node:net").connect(process.argv[1], () => socket.write("ping"));
socket.on("data", (data) => { process.stdout.write(data); socket.end(); });`;

/** Hands over the accepted ends of connections to a socket that everybody may use. */
async function withSocket(run: (path: string, next: () => Promise<Socket>) => Promise<void>): Promise<void> {
  const path = join("/tmp", `${scratchDirectory().split("/").at(-1)}.sock`);
  const server = createServer({ allowHalfOpen: true });
  server.listen({ path, writableAll: true });
  await once(server, "listening");
  const accepted: Socket[] = [];
  const next = async (): Promise<Socket> => {
    const [socket] = (await once(server, "connection")) as [Socket];
    accepted.push(socket);
    return socket;
  };
  try {
    await run(path, next);
  } finally {
    for (const socket of accepted) socket.destroy();
    server.close();
  }
}

for (const helper of HELPERS) {
  const [program] = helper;
  const lack =
    process.platform === "linux" && existsSync(program) ? lackOfOtherUser() : `there is no ${program}`;
  testThatNeeds(
    lack,
    `unix(7) SO_PEERCRED, by ${program}: who connected a socket, while the socket goes on as before`,
    () =>
      withSocket(async (path, next) => {
        const credentials = new PeerCredentials([helper]);
        assert.ok(credentials.isAvailable);
        const [mine] = await Promise.all([next(), once(connect(path), "connect")]);
        const peer = start(asUser(SOMEBODY_ELSE, [process.execPath, "-e", PING, path]));
        const theirs = await next();
        const uids = await Promise.all([mine, theirs, mine].map((socket) => credentials.uidOf(socket)));
        assert.equal(uids, [0, SOMEBODY_ELSE, 0]);
        const [data] = await once(theirs, "data");
        assert.is(String(data), "ping");
        theirs.end("pong");
        assert.is((await peer.ended).stdout, "pong");
      }),
  );
}

test("a socket that is closed, or a machine that cannot tell, has no user", () =>
  withSocket(async (path, next) => {
    const [socket] = await Promise.all([next(), once(connect(path), "connect")]);
    const unable = new PeerCredentials([["/nowhere/perl", []]]);
    assert.not.ok(unable.isAvailable);
    assert.is(await unable.uidOf(socket), undefined);
    socket.destroy();
    assert.is(await new PeerCredentials().uidOf(socket), undefined);
  }));

test("a helper that fails, or prints something else, tells nothing", () =>
  withSocket(async (path, next) => {
    for (const script of ["exit 1", "echo root", "echo -n -1", "kill -9 $$"]) {
      const [socket] = await Promise.all([next(), once(connect(path), "connect")]);
      assert.is(await new PeerCredentials([["/bin/sh", ["-c", script]]]).uidOf(socket), undefined, script);
    }
  }));

test("the user is unknown if the helper program cannot be started", () =>
  withSocket(async (path, next) => {
    const credentials = new PeerCredentials([[scratchDirectory(), []]]);
    const [socket] = await Promise.all([next(), once(connect(path), "connect")]);
    assert.is(await credentials.uidOf(socket), undefined);
  }));

test.run();

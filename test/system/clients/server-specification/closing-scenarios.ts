/** How a client that closes finds out whether its one-way calls have arrived, and how a server lets it know. */
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import * as assert from "uvu/assert";
import { concat, hex, words } from "../../../support/bytes.ts";
import { type RunningProgram, start } from "../../../support/child-programs.ts";
import { eventually } from "../../../support/eventually.ts";
import { record } from "../../../support/raw-peer.ts";
import { until } from "../../../support/until.ts";
import { SPEC_ADD, SPEC_HOLD, SPEC_POST } from "./gen/spec.ts";
import { commandOf, type Language } from "./implementations.ts";
import type { Scenarios } from "./scenario.ts";
import { accepted, call, expectReply, opaque, success } from "./spec-server.ts";

const POST_BYTES = record(call(SPEC_POST, words(1))).length;
const LOST = /CONNECTION_LOST|BATCH_FAILED/;

/** The C server meets the clients of all other languages. */
function sendersTo(language: Language): Language[] {
  return language === "c" ? ["typescript", "python", "go"] : [language];
}

async function startSender(language: Language, port: number): Promise<RunningProgram> {
  return start([...(await commandOf(language)), "notify", String(port)], { hasInput: true });
}

interface Receiver {
  readonly socket: Socket;
  /** Resolves with all that has arrived, once that is at least so many calls. */
  receive(calls: number): Promise<Buffer>;
  /** Lets the sender make its next call, or close. */
  tell(command: "post" | "close"): void;
  readonly sender: RunningProgram;
}

/** Lets `play` act as the peer of a sender that has made one call. Returns how that sender has ended. */
async function notify(language: Language, play: (receiver: Receiver) => Promise<void>) {
  const listener = createServer({ allowHalfOpen: true }).listen(0, "127.0.0.1");
  await once(listener, "listening");
  const sender = await startSender(language, (listener.address() as AddressInfo).port);
  const tell = (command: string): void => void sender.process.stdin!.write(`${command}\n`);
  tell("post");
  const [socket]: Socket[] = await once(listener, "connection");
  listener.close();
  let received = Buffer.alloc(0);
  socket!
    .on("error", () => {})
    .on("data", (chunk: Buffer) => {
      received = Buffer.concat([received, chunk]);
    });
  const receive = async (calls: number): Promise<Buffer> => {
    await until(() => received.length >= calls * POST_BYTES, `${calls} calls have arrived`);
    return received;
  };
  try {
    await receive(1);
    await play({ socket: socket!, receive, tell, sender });
    const { code, stderr } = await sender.ended;
    return { hasFailed: code !== 0, stderr, received };
  } finally {
    socket!.destroy();
  }
}

/** Gives a reply the xid of the call at this index. */
function replyTo(calls: Buffer, index: number, reply: Uint8Array): Uint8Array {
  return record(concat(words(calls.readUInt32BE(index * POST_BYTES + 4)), reply.subarray(4)));
}

async function untilEnded({ socket, tell }: Receiver): Promise<void> {
  tell("close");
  await once(socket, "end");
}

export const CLOSING_SCENARIOS: Scenarios = {
  async "One-way calls before a close"(serve, language) {
    for (const sender of sendersTo(language)) {
      const server = await serve();
      const program = start([
        ...(await commandOf(sender)),
        "send",
        String(server.tcp.port),
        server.releasePath,
      ]);
      await until(() => program.stdout().includes("closing"), "the client begins to close");
      server.release();
      const { code, stderr } = await program.ended;
      assert.equal([code, stderr], [0, ""]);
      await expectReply(await server.connect(), call(SPEC_ADD, words(0)), success(1000));
    }
  },

  async "Dropped one-way calls: the server stops"(serve, language) {
    const server = await serve({ stopMs: 600_000 });
    await server.hold();
    const sender = await startSender(language, server.tcp.port);
    sender.process.stdin!.write("post\n".repeat(3));
    await until(() => sender.stdout().split("posted").length > 3, "the calls are sent");
    await server.untilReadingStops();
    await server.beginStop();
    // Go's stop begins some time after the signal, and closes the port.
    if (language === "go")
      await eventually("the port is closed", () =>
        server.connect().then(
          () => undefined,
          () => true,
        ),
      );
    server.release();
    await server.program.ended;
    sender.process.stdin!.write("close\n");
    const { code, stderr } = await sender.ended;
    assert.is.not(code, 0);
    assert.match(stderr, LOST);
  },

  async "Dropped one-way calls: the process ends behind a stuck handler"(serve, language) {
    const signals: NodeJS.Signals[] = language === "typescript" ? ["SIGTERM", "SIGKILL"] : ["SIGKILL"];
    for (const signal of signals) {
      const server = await serve({ stopMs: 50 });
      const client = await server.connect();
      const reset = once(client.socket, "error");
      const hold = call(SPEC_HOLD, opaque(Buffer.from(server.releasePath)));
      client.send(concat(record(hold), record(call(SPEC_POST, words(1)))));
      await until(() => server.program.stdout().includes("holding"), "the handler runs");
      server.program.process.kill(signal);
      await client.untilClosed();
      assert.is((await Promise.race([reset, []]))[0]?.code, "ECONNRESET");
    }
  },

  async "Dropped one-way calls: none, if the server stops after the last"(serve, language) {
    const server = await serve();
    const sender = await startSender(language, server.tcp.port);
    sender.process.stdin!.write("post\n");
    const reader = await server.connect();
    await eventually("the call has run", async () =>
      hex(await reader.exchange(call(SPEC_ADD, words(0)))) === hex(success(1)) ? true : undefined,
    );
    reader.destroy();
    server.program.process.kill("SIGTERM");
    await server.program.ended;
    sender.process.stdin!.write("close\n");
    const { code, stderr } = await sender.ended;
    assert.equal([code, stderr], [0, ""]);
  },

  async "A receiver that never replies: it closes after the sender, or before"(_serve, language) {
    const closesAfter = await notify(language, async (receiver) => {
      await untilEnded(receiver);
      receiver.socket.end();
    });
    const closesBefore = await notify(language, async ({ socket, tell }) => {
      await once(socket.destroy(), "close");
      tell("close");
    });
    for (const { hasFailed, stderr, received } of [closesAfter, closesBefore])
      assert.equal([hasFailed, stderr, received.length], [false, "", POST_BYTES]);
  },

  async "A receiver that never replies: it stays connected"(_serve, language) {
    const { hasFailed, stderr } = await notify(language, untilEnded);
    assert.is(hasFailed, false);
    assert.match(stderr, "one-way calls may be lost");
  },

  async "A receiver that never replies: it resets the connection"(_serve, language) {
    for (const closesFirst of [false, true]) {
      const { hasFailed, stderr } = await notify(language, async (receiver) => {
        if (closesFirst) await untilEnded(receiver);
        await once(receiver.socket.resetAndDestroy(), "close");
        if (!closesFirst) receiver.tell("close");
      });
      assert.is(hasFailed, true);
      assert.match(stderr, LOST);
    }
  },

  async "A receiver that never replies: a call follows its orderly end"(_serve, language) {
    const { hasFailed, stderr } = await notify(language, async ({ socket, tell, sender }) => {
      // The sender finds the commands and the end at the same time, and so need not notice the end first.
      sender.process.kill("SIGSTOP");
      tell("post");
      tell("close");
      await once(socket.destroy(), "close");
      sender.process.kill("SIGCONT");
    });
    assert.is(hasFailed, true);
    assert.match(stderr, /CONNECTION_LOST|BATCH_FAILED|CONNECT_FAILED/);
  },

  async "A receiver that never replies: late replies count"(_serve, language) {
    const answering = (index: number, reply: Uint8Array) =>
      notify(language, async (receiver) => {
        receiver.tell("post");
        await untilEnded(receiver);
        receiver.socket.end(replyTo(await receiver.receive(2), index, reply));
      });
    const [last, first, refused] = await Promise.all([
      answering(1, success()),
      answering(0, success()),
      answering(0, accepted(3)),
    ]);
    assert.equal([last.hasFailed, first.hasFailed, refused.hasFailed, last.stderr], [false, false, true, ""]);
    assert.match(first.stderr, "one-way calls may be lost");
  },
};

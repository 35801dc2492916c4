/** How a server decodes, runs and answers calls. */
import { readFileSync } from "node:fs";
import * as assert from "uvu/assert";
import { concat, hex, words } from "../../../support/bytes.ts";
import { RANDOM_XID } from "../../../support/echo-messages.ts";
import { eventually } from "../../../support/eventually.ts";
import type { RawDatagrams } from "../../../support/raw-datagrams.ts";
import { until } from "../../../support/until.ts";
import {
  SPEC,
  SPEC_ADD,
  SPEC_COLOR,
  SPEC_FAIL,
  SPEC_NAP,
  SPEC_NEGATE,
  SPEC_POST,
  SPEC_SIZE,
  SPEC_TREE,
  SPEC_ZEROS,
} from "./gen/spec.ts";
import type { Language } from "./implementations.ts";
import type { Scenarios } from "./scenario.ts";
import {
  accepted,
  type Client,
  call,
  expectFirstReply,
  expectReply,
  ping,
  type SpecServer,
  send,
  success,
} from "./spec-server.ts";

const GARBAGE_ARGS = accepted(4);
const SYSTEM_ERR = accepted(5);

/** The words of a tree that has only left branches. */
function tree(levels: number): number[] {
  return [...new Array(levels - 1).fill(1), 0, ...new Array(2 * levels).fill(0)];
}

function expectTree(
  client: Client,
  levels: number,
  reply: Uint8Array = success(...tree(levels)),
): Promise<void> {
  return expectReply(client, call(SPEC_TREE, words(...tree(levels))), reply);
}

const WITH_PADDING = call(SPEC_SIZE, words(1, 0x01ff_ffff));
const WITH_TRAILING_BYTES = concat(call(SPEC_SIZE, words(0)), words(9));
const WITH_UNKNOWN_ENUM = call(SPEC_COLOR, words(9));

function withXid(xid: number, message: Uint8Array): Uint8Array {
  return concat(words(xid), message.subarray(4));
}

/** Adds 1 to the counter in a call with this xid, and expects the reply to have `total`. */
function expectAddition(client: Client, xid: number, total: number): Promise<void> {
  return expectReply(client, withXid(xid, call(SPEC_ADD, words(1))), withXid(xid, success(total)));
}

/** Sends calls while the server's process is stopped, so that all of them arrive before the first reply. */
async function sendToBlocked(server: SpecServer, client: RawDatagrams, calls: Uint8Array[]): Promise<void> {
  const { process } = server.program;
  process.kill("SIGSTOP");
  await until(
    () => /^State:\s*T/m.test(readFileSync(`/proc/${process.pid}/status`, "utf8")),
    "the server stops",
  );
  const { port, host } = server.udp;
  for (const message of calls)
    await new Promise((resolve) => client.socket.send(message, port, host, resolve));
  process.kill("SIGCONT");
}

function privilegedPortOf(language: Language): number {
  return 700 + ["typescript", "python", "go"].indexOf(language);
}

export const CALL_SCENARIOS: Scenarios = {
  async "Order of calls"(serve) {
    const server = await serve();
    const held = await server.hold();
    const others = await server.bothTransports();
    for (const client of others) send(client, call(SPEC_ADD, words(1)));
    send(held, call(SPEC_COLOR, words(1)));
    await server.untilReadingStops();
    server.release();
    assert.equal((await held.receive(2)).map(hex), [success(0), success(1)].map(hex));
    for (const client of others) await client.receive(1);
  },

  async "Unknown or malformed calls"(serve) {
    const client = await (await serve()).connect();
    await expectReply(client, words(7, 0, 2, SPEC + 1, 1, 0, 0, 0, 0, 0), accepted(1));
    await expectReply(client, words(7, 0, 2, SPEC, 2, 0, 0, 0, 0, 0), accepted(2, 1, 1));
    await expectReply(client, call({ proc: 99 }), accepted(3));
    await expectReply(client, call(SPEC_ADD), GARBAGE_ARGS);
    await ping(client);
  },

  async "A handler refuses"(serve) {
    for (const client of await (await serve()).bothTransports())
      await expectReply(client, call(SPEC_FAIL, words(0)), words(7, 1, 1, 1, 5));
  },

  async "A handler fails"(serve) {
    const server = await serve();
    for (const client of await server.bothTransports()) {
      for (const way of [5, 4, 3, 2, 1]) await expectReply(client, call(SPEC_FAIL, words(way)), SYSTEM_ERR);
      await ping(client);
    }
    await server.logs(/SPEC_FAIL/);
  },

  async "A handler exits"(serve, language) {
    const server = await serve();
    const [stream, datagrams] = await server.bothTransports();
    send(stream, call(SPEC_FAIL, words(6)));
    await stream.untilClosed();
    assert.equal(stream.messages, []);
    if (language === "go") {
      send(datagrams, call(SPEC_FAIL, words(6)));
      await server.logs(/Goexit.*Goexit/s);
      for (const client of await server.bothTransports()) await ping(client);
    } else {
      assert.is((await server.program.ended).code, 3);
    }
  },

  async "Numbers out of range"(serve) {
    const server = await serve();
    for (const client of await server.bothTransports())
      await expectReply(client, call(SPEC_NEGATE, words(1)), SYSTEM_ERR);
    await server.logs(/quota\.left/);
  },

  async Padding(serve) {
    for (const client of await (await serve()).bothTransports())
      await expectReply(client, WITH_PADDING, success(1));
  },

  async "Arguments of a newer client"(serve) {
    const server = await serve();
    for (const client of await server.bothTransports())
      for (const message of [WITH_UNKNOWN_ENUM, WITH_TRAILING_BYTES])
        await expectReply(client, message, GARBAGE_ARGS);
    await server.logs(/allow_?unknown_?enums/i);
  },

  async "Arguments of a newer client: the options accept them"(serve) {
    for (const client of await (await serve({ lenient: 1 })).bothTransports()) {
      await expectReply(client, WITH_UNKNOWN_ENUM, success(9));
      await expectReply(client, WITH_TRAILING_BYTES, success(0));
    }
  },

  async Nesting(serve, language) {
    let client = await (await serve()).connect();
    if (language === "python") {
      await expectTree(client, 300);
      await expectTree(client, 1000, GARBAGE_ARGS);
      client = await (await serve({ recursion: 4000 })).connect();
    }
    await expectTree(client, 1000);
    if (language !== "c") await expectTree(client, 1001, GARBAGE_ARGS);
  },

  async "Changing one decoding option"(serve) {
    const client = await (await serve({ depth: 10 })).connect();
    await expectTree(client, 10);
    await expectTree(client, 11, GARBAGE_ARGS);
    await expectReply(client, WITH_PADDING, success(1));
  },

  async "Repeated UDP calls"(serve) {
    const server = await serve();
    const client = await server.datagrams();
    await expectAddition(client, RANDOM_XID, 1);
    await expectAddition(client, RANDOM_XID + 5000, 2);
    await expectAddition(client, RANDOM_XID, 1);
    // Other arguments or another port make it another call.
    await expectReply(
      client,
      withXid(RANDOM_XID, call(SPEC_ADD, words(10))),
      withXid(RANDOM_XID, success(12)),
    );
    await expectAddition(await server.datagrams(), RANDOM_XID, 13);
  },

  async "Repeated UDP calls: copies before the reply never run, whatever their port and xids"(
    serve,
    language,
  ) {
    const server = await serve();
    const reader = await server.connect();
    let total = 0;
    // There are more calls than Node.js reads in one turn, and than a privileged port may repeat after their replies.
    const numberings = [
      { first: 1, step: 1 },
      { first: RANDOM_XID, step: 1 },
      { first: 2 * RANDOM_XID, step: 1000 },
    ];
    for (const isPrivileged of [false, true])
      for (const [run, { first, step }] of numberings.entries()) {
        const client = await server.datagrams(isPrivileged ? privilegedPortOf(language) + 10 * (run + 1) : 0);
        const xids = Array.from({ length: 70 }, (_, index) => first + index * step);
        const calls = xids.map((xid) => withXid(xid, call(SPEC_ADD, words(1))));
        await sendToBlocked(server, client, [...calls, ...calls]);
        await client.receive(calls.length);
        total += calls.length;
        // This call is behind all copies.
        await expectAddition(await server.datagrams(), RANDOM_XID + total, ++total);
        await expectReply(reader, call(SPEC_ADD, words(0)), success(total));
      }
  },

  async "Repeated UDP calls: a slow call and a one-way call run once"(serve, language) {
    for (const concurrent of language === "go" ? [0, 1] : [0]) {
      const server = await serve({ concurrent });
      const client = await server.datagrams();
      for (let copy = 0; copy < 3; copy++) send(client, call(SPEC_NAP, words(100)));
      await expectFirstReply(client, success());
      for (let copy = 0; copy < 3; copy++) send(client, withXid(RANDOM_XID, call(SPEC_POST, words(10))));
      const reader = await server.connect();
      await ping(await server.datagrams());
      await eventually("the one-way call runs", async () =>
        hex(await reader.exchange(call(SPEC_ADD, words(0)))) === hex(success(1)) ? undefined : true,
      );
      await expectReply(reader, call(SPEC_ADD, words(0)), success(11));
    }
  },

  async "Repeated UDP calls: the oldest replies are evicted"(serve) {
    const client = await (await serve()).datagrams();
    await expectAddition(client, RANDOM_XID, 1);
    const fetchMib = async (firstXid: number, mib: number): Promise<void> => {
      for (let xid = firstXid; xid < firstXid + 128 * mib; xid++)
        await client.exchange(withXid(xid, call(SPEC_ZEROS, words(8192))));
    };
    await fetchMib(RANDOM_XID + 1000, 3);
    await expectAddition(client, RANDOM_XID, 1);
    await fetchMib(RANDOM_XID + 2000, 9);
    await expectAddition(client, RANDOM_XID, 2);
  },

  async "Repeated UDP calls: an option runs each copy"(serve) {
    const client = await (await serve({ cache: 0 })).datagrams();
    for (const total of [1, 2]) await expectAddition(client, RANDOM_XID, total);
  },

  async "Repeated UDP calls with a small xid"(serve) {
    const client = await (await serve()).datagrams();
    for (const total of [1, 2, 3]) await expectAddition(client, 1, total);
    for (const total of [4, 5]) await expectAddition(client, 65_535, total);
    for (const total of [6, 6]) await expectAddition(client, 65_536, total);
  },

  async "Repeated UDP calls from a port below 1024"(serve, language) {
    const server = await serve();
    const client = await server.datagrams(privilegedPortOf(language));
    const bigEndian = [0x5a3c_ffff, 0x5a3d_0000, 0x5a3d_0003];
    const littleEndian = [0xff10_3c6b, 0x0011_3c6b, 0x0311_3c6b];
    for (const [run, xids] of [bigEndian, littleEndian].entries())
      for (let copy = 0; copy < 2; copy++)
        for (const [index, xid] of xids.entries()) await expectAddition(client, xid, 3 * run + index + 1);
    // TypeScript reads its whole socket for this call, so the next one cannot be an early copy.
    await expectAddition(await server.datagrams(), 1, 7);
    // After a jump, the port has a new client, which may happen to use an xid of an earlier one.
    await expectAddition(client, bigEndian[2]!, 8);
  },

  async "One-way calls"(serve) {
    for (const client of await (await serve()).bothTransports()) {
      send(client, call(SPEC_POST, words(1)));
      send(client, call(SPEC_COLOR, words(1)));
      await expectFirstReply(client, success(1));
    }
  },
};

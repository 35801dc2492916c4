// test-limit-ms: 300000
// test-budget-s: 30
/**
 * Very many connections, slow ones, and ones that read nothing: whatever they do, the server lives, serves an honest
 * client, holds no more than it may, and gives back what it held (CVE-2021-46828 was the lack of that in libtirpc).
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { eventually } from "../../support/eventually.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { openFilesLimit } from "../../support/process-memory.ts";
import { withCrowd } from "./crowd-scene.ts";

const MIB = 1 << 20;
const TEN_THOUSAND = 10_000;
const THOUSAND = 1000;
const STEP = 50;

const tooFewFiles =
  openFilesLimit() > TEN_THOUSAND + 200
    ? undefined
    : `a process may not have ${TEN_THOUSAND} files open (ulimit -n)`;

testThatNeeds(tooFewFiles, "10,000 connections at once are served, each of them", () =>
  withCrowd({ connectionsLimit: TEN_THOUSAND + 10 }, async ({ crowd, server, to, before, served }) => {
    await crowd.call("connect", { to, count: TEN_THOUSAND, readAtOnce: true });
    await served(50);
    assert.is(await crowd.call("exchange", { halfClose: false }), TEN_THOUSAND);
    const { liveBytes, stats } = await server.call("measure", undefined);
    assert.is(stats.connections, TEN_THOUSAND + 1);
    assert.ok(liveBytes < before.liveBytes + 200 * MIB, `${liveBytes / MIB} MiB`);
  }),
);

test(`${THOUSAND} connections to a server that takes 100: who is idle longest makes room`, () =>
  withCrowd({ connectionsLimit: 100 }, async ({ crowd, server, to, served }) => {
    // So few at a time that the honest client, which calls all the while, is never idle for longer than a hundred others.
    for (let connected = 0; connected < THOUSAND; connected += STEP) {
      await crowd.call("connect", { to, count: STEP, readAtOnce: true });
      await served(5);
    }
    assert.is(await crowd.call("untilEnded", { count: THOUSAND - 99 }), THOUSAND - 99);
    await served(50);
    const { connections, connectionsEvicted } = await server.call("stats", undefined);
    assert.is(connections, 100);
    assert.is(connectionsEvicted, THOUSAND - 99);
  }));

test(`${THOUSAND} clients that send a byte at a time are served, each of them`, () =>
  withCrowd({}, async ({ crowd, to }) => {
    await crowd.call("connect", { to, count: THOUSAND, readAtOnce: true });
    assert.is(await crowd.call("drip", { pauseMs: 1 }), THOUSAND);
  }));

test(`recordTimeoutMs: ${THOUSAND} clients that send a byte at a time and come to no end are disconnected`, () =>
  withCrowd({ recordTimeoutMs: 1000 }, async ({ crowd, to }) => {
    await crowd.call("connect", { to, count: THOUSAND, readAtOnce: true });
    assert.is(await crowd.call("dripForEver", { pauseMs: 50 }), THOUSAND);
  }));

test(`${THOUSAND} clients that end their side behind a call get their reply, and are forgotten`, () =>
  withCrowd({}, async ({ crowd, server, to }) => {
    await crowd.call("connect", { to, count: THOUSAND, readAtOnce: true });
    assert.is(await crowd.call("exchange", { halfClose: true }), THOUSAND);
    assert.is(await crowd.call("untilEnded", { count: THOUSAND }), THOUSAND);
    await eventually("only the honest client is connected", async () =>
      (await server.call("stats", undefined)).connections === 1 ? true : undefined,
    );
  }));

const READERS = 10;
const LIST_LINKS = 8000;
/** Of 64 KB each: more than the buffers of the system and of the server together hold for a connection. */
const LIST_CALLS = 150;

test(`${READERS} clients that ask for much and read nothing cost their share of memory; who reads then gets all of it`, () =>
  withCrowd({}, async ({ crowd, server, to, before, served }) => {
    await crowd.call("connect", { to, count: READERS, readAtOnce: false });
    await crowd.call("flood", { calls: LIST_CALLS, links: LIST_LINKS });
    await served(500);
    const { liveBytes } = await server.call("measure", undefined);
    // By default: 1 MiB of replies, and what was read when they became so many.
    assert.ok(liveBytes < before.liveBytes + READERS * 2 * MIB, `${liveBytes / MIB} MiB`);
    assert.is(await crowd.call("read", { calls: LIST_CALLS }), READERS * LIST_CALLS);
  }));

const SHARERS = 30;
const SHARED_BYTES = 4 * MIB;

test(`allUnsentLimitBytes: ${SHARERS} clients that read nothing share it; who reads then gets all, or is disconnected`, () =>
  withCrowd({ allUnsentLimitBytes: SHARED_BYTES }, async ({ crowd, server, to, before, served }) => {
    await crowd.call("connect", { to, count: SHARERS, readAtOnce: false });
    await crowd.call("flood", { calls: LIST_CALLS, links: LIST_LINKS });
    await served(500);
    const { liveBytes } = await server.call("measure", undefined);
    // By itself each of them would hold 1 MiB or more.
    assert.ok(liveBytes < before.liveBytes + SHARED_BYTES + 16 * MIB, `${liveBytes / MIB} MiB`);
    const { whole, ended } = await crowd.call("readOrEnd", { calls: LIST_CALLS });
    assert.ok(whole > 0);
    assert.is(whole + ended, SHARERS);
    assert.is(ended, (await server.call("stats", undefined)).connectionsGivenUp);
  }));

test(`writeTimeoutMs: ${READERS} clients that ask for much and go on reading nothing are disconnected`, () =>
  withCrowd({ writeTimeoutMs: 1000 }, async ({ crowd, server, to }) => {
    await crowd.call("connect", { to, count: READERS, readAtOnce: false });
    await crowd.call("flood", { calls: LIST_CALLS, links: LIST_LINKS });
    await eventually("only the honest client is connected", async () =>
      (await server.call("stats", undefined)).connections === 1 ? true : undefined,
    );
  }));

test.run();

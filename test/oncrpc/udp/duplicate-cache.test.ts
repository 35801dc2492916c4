import { test } from "uvu";
import * as assert from "uvu/assert";
import { callChecksum } from "../../../src/oncrpc/udp/call-checksum.ts";
import { type CallKey, DuplicateCache } from "../../../src/oncrpc/udp/duplicate-cache.ts";
import { bytes, hex, words } from "../../support/bytes.ts";
import { echoCall, RANDOM_XID } from "../../support/echo-messages.ts";
import fc from "../../support/fast-check.ts";

const NOW_MS = 5000;
const LIMITS = { entriesLimit: 8, bytesLimit: 400, lifetimeMs: 1000 };
const REPLY = bytes("01020304");

function key(message: Uint8Array, address: string = "10.0.0.1", port: number = 2000): CallKey {
  return { message, address, port, checksum: 0 };
}

/** Has a call come, and be answered if it is new. Returns what it is answered with from memory. */
function comes(
  cache: DuplicateCache,
  call: CallKey,
  nowMs: number,
  reply: Uint8Array = REPLY,
): string | undefined {
  const earlier = cache.find(call, nowMs);
  if (earlier === undefined) cache.finish(call, reply, nowMs);
  return earlier === undefined ? undefined : hex(earlier);
}

test("a call is known by address, port, xid, program, version, procedure, and the bytes of its message", () => {
  const cache = new DuplicateCache({ ...LIMITS, entriesLimit: 13 }, NOW_MS);
  const message = echoCall(RANDOM_XID + 1, bytes("61"));
  const changed = (at: number): Uint8Array => message.map((byte, i) => (i === at ? byte ^ 1 : byte));
  const different = [
    key(message),
    key(message, "10.0.0.2"),
    key(message, "::ffff:10.0.0.1"),
    key(message, "10.0.0.1", 2001),
    // xid, program, version, procedure, verifier, length of the argument, argument
    ...[3, 15, 19, 23, 39, 43, 44].map((at) => key(changed(at))),
    key(message.slice(0, 44)),
    key(new Uint8Array([...message, 0])),
  ];
  for (const call of different) assert.is(comes(cache, call, NOW_MS), undefined);
  for (const call of different) assert.is(comes(cache, call, NOW_MS), hex(REPLY));
  assert.is(cache.size, 13);
});

test("lifetimeMs counts from the last time that the reply was sent", () => {
  const cache = new DuplicateCache(LIMITS, NOW_MS);
  const call = key(echoCall(RANDOM_XID + 1, bytes("61")));
  assert.is(comes(cache, call, NOW_MS), undefined);
  assert.is(comes(cache, call, NOW_MS + 900), hex(REPLY));
  assert.is(comes(cache, call, NOW_MS + 1800), hex(REPLY));
  assert.is(comes(cache, call, NOW_MS + 2801), undefined);
});

test("lifetimeMs counts right after months, too", () => {
  const cache = new DuplicateCache(LIMITS, NOW_MS);
  for (const days of [24.855, 49.71, 100, 400]) {
    const nowMs = NOW_MS + days * 86_400_000;
    for (let ms = 0; ms < 20_000; ms += 500) {
      cache.sweep(nowMs + ms);
      const call = key(echoCall(RANDOM_XID + ms, bytes("61")));
      assert.is(comes(cache, call, nowMs + ms), undefined);
      assert.is(comes(cache, call, nowMs + ms + 400), hex(REPLY));
    }
    cache.sweep(nowMs + 22_000);
    assert.is(cache.size, 0);
  }
});

test("sweep forgets what is too old, and nothing else", () => {
  const cache = new DuplicateCache(LIMITS, NOW_MS);
  for (const [xid, atMs] of [
    [1, 0],
    [2, 500],
    [3, 900],
  ] as const)
    comes(cache, key(echoCall(RANDOM_XID + xid, REPLY)), NOW_MS + atMs);
  cache.sweep(NOW_MS + 1000);
  assert.equal([cache.size, cache.replyBytes], [3, 12]);
  cache.sweep(NOW_MS + 1501);
  assert.equal([cache.size, cache.replyBytes], [1, 4]);
  cache.sweep(NOW_MS + 9999);
  assert.equal([cache.size, cache.replyBytes], [0, 0]);
  assert.is(comes(cache, key(echoCall(RANDOM_XID + 3, REPLY)), NOW_MS + 9999), undefined);
});

test("a call in progress has no reply yet, and is never displaced by others", () => {
  const cache = new DuplicateCache(LIMITS, NOW_MS);
  const slow = key(echoCall(RANDOM_XID + 1, REPLY));
  const sameChecksum = key(echoCall(RANDOM_XID + 1, REPLY), "10.0.0.2");
  for (const call of [slow, sameChecksum]) {
    assert.is(cache.find(call, NOW_MS), undefined);
    cache.begin(call);
  }
  for (let xid = 2; xid < 50; xid++) comes(cache, key(echoCall(RANDOM_XID + xid, REPLY)), NOW_MS + xid);
  for (const address of ["10.0.0.1", "10.0.0.2"])
    assert.is(comes(cache, key(echoCall(RANDOM_XID + 1, REPLY), address), NOW_MS + 1e9), "");
  cache.finish(slow, bytes("00000007"), NOW_MS + 1e9);
  assert.is(comes(cache, key(echoCall(RANDOM_XID + 1, REPLY)), NOW_MS + 1e9), "00000007");
  assert.is(comes(cache, key(echoCall(RANDOM_XID + 1, REPLY), "10.0.0.2"), NOW_MS + 1e9), "");
  cache.finish(sameChecksum, bytes("00000008"), NOW_MS + 1e9);
  assert.is(comes(cache, key(echoCall(RANDOM_XID + 1, REPLY), "10.0.0.2"), NOW_MS + 1e9), "00000008");
});

interface Step {
  readonly xid: number;
  readonly replyBytes: number;
  readonly passedMs: number;
}

const REPLY_BYTES_MAX = 50;

const steps = fc.array(
  fc.record({
    xid: fc.integer({ min: 0, max: 30 }),
    replyBytes: fc.oneof(
      { weight: 9, arbitrary: fc.integer({ min: 0, max: REPLY_BYTES_MAX }) },
      { weight: 1, arbitrary: fc.constant(LIMITS.bytesLimit + 1) },
    ),
    passedMs: fc.integer({ min: 0, max: 100 }),
  }),
  { maxLength: 300, size: "max" },
);

/** The last calls, newest first, that must be remembered whatever happens: half of what may be. */
function surely(history: readonly Step[], nowMs: number, times: readonly number[]): Set<number> {
  const remembered = new Set<number>();
  let sum = 0;
  for (let i = history.length - 1; i >= 0; i--) {
    const { xid, replyBytes } = history[i]!;
    sum += replyBytes > LIMITS.bytesLimit ? 0 : replyBytes;
    const bytesLimit = LIMITS.bytesLimit / 2 - REPLY_BYTES_MAX;
    if (sum > bytesLimit || history.length - i > LIMITS.entriesLimit / 2) break;
    if (nowMs - times[i]! > LIMITS.lifetimeMs) break;
    remembered.add(xid);
  }
  return remembered;
}

test("whatever comes: a reply is that of the same call, the limits hold, and the latest calls are remembered", async () => {
  await fc.assert(
    fc.property(steps, (taken) => {
      const cache = new DuplicateCache(LIMITS, NOW_MS);
      const history: Step[] = [];
      const times: number[] = [];
      const replies = new Map<number, Uint8Array>();
      let nowMs = NOW_MS;
      for (const [i, step] of taken.entries()) {
        nowMs += step.passedMs;
        const call = key(echoCall(RANDOM_XID + step.xid, REPLY));
        const must = surely(history, nowMs, times).has(step.xid);
        const earlier = cache.find(call, nowMs);
        assert.ok(!must || earlier !== undefined, `call ${step.xid} was forgotten`);
        let { replyBytes } = step;
        if (earlier === undefined) {
          const reply = new Uint8Array(replyBytes).fill(i);
          cache.finish(call, reply, nowMs);
          replies.set(step.xid, replyBytes > LIMITS.bytesLimit ? new Uint8Array(0) : reply);
        } else {
          assert.equal(earlier, replies.get(step.xid));
          replyBytes = earlier.length;
        }
        history.push({ ...step, replyBytes });
        times.push(nowMs);
        assert.ok(cache.size <= LIMITS.entriesLimit && cache.replyBytes <= LIMITS.bytesLimit);
      }
    }),
  );
});

test("a large cache holds as many calls as it says, with hardly one lost to chance", () => {
  const limits = { entriesLimit: 5000, bytesLimit: 1 << 20, lifetimeMs: 1000 };
  const cache = new DuplicateCache(limits, NOW_MS);
  for (let xid = 0; xid < 20_000; xid++) comes(cache, key(echoCall(RANDOM_XID + xid, REPLY)), NOW_MS);
  assert.is(cache.size, 5000);
  for (let xid = 15_000; xid < 20_000; xid++)
    assert.is(comes(cache, key(echoCall(RANDOM_XID + xid, REPLY)), NOW_MS), hex(REPLY));
});

test("the checksum of messages that differ in one word differs, at every length", () => {
  for (let length = 40; length < 60; length++) {
    const message = new Uint8Array(length).map((_, i) => i * 37);
    const seen = new Set([callChecksum(message, 7)]);
    for (let at = 0; at < length; at++)
      seen.add(
        callChecksum(
          message.map((byte, i) => (i === at ? byte ^ 0x80 : byte)),
          7,
        ),
      );
    assert.is(seen.size, length + 1);
  }
  assert.is.not(callChecksum(words(1, 2), 7), callChecksum(words(1, 2), 8));
  assert.is.not(callChecksum(words(1, 2), 7), callChecksum(words(2, 1), 7));
});

test.run();

import { test } from "uvu";
import * as assert from "uvu/assert";
import { AuthStat } from "../../src/oncrpc/index.ts";
import { authorize, mayBeAnswered, mayForward } from "../../src/rpcbind/access.ts";
import { callerOf } from "../../src/rpcbind/caller.ts";
import { Proc } from "../../src/rpcbind/procedures.ts";

const LOCAL = [
  callerOf({ transport: "unix", peer: "/run/rpcbind.sock" }),
  callerOf({ transport: "tcp", peer: "127.0.0.1:900" }),
  callerOf({ transport: "udp", peer: "127.0.0.2:40000" }),
  callerOf({ transport: "tcp", peer: "[::1]:40000" }),
];
const OVER_TCP = callerOf({ transport: "tcp", peer: "192.0.2.9:40000" });
const OVER_UDP = callerOf({ transport: "udp", peer: "192.0.2.9:40000" });
const OVER_UDP6 = callerOf({ transport: "udp", peer: "[2001:db8::9]:40000" });

test("a caller's transport is known by the names of RFC 5665 §5.1", () => {
  assert.equal(
    [...LOCAL, OVER_TCP, OVER_UDP, OVER_UDP6].map(({ netid }) => netid),
    ["local", "tcp", "udp", "tcp6", "tcp", "udp", "udp6"],
  );
});

/** The procedures that are let in from elsewhere, over TCP and UDP. */
const LET_IN: Readonly<Record<keyof typeof Proc, readonly [boolean, boolean]>> = {
  NULL: [true, true],
  SET: [false, false],
  UNSET: [false, false],
  GETADDR: [true, true],
  DUMP: [true, false],
  // These two are judged with their arguments.
  CALLIT: [true, true],
  INDIRECT: [true, true],
  GETTIME: [true, true],
  UADDR2TADDR: [true, false],
  TADDR2UADDR: [true, false],
  GETVERSADDR: [true, true],
  GETADDRLIST: [true, false],
  GETSTAT: [true, false],
};

for (const [name, [overTcp, overUdp]] of Object.entries(LET_IN)) {
  test(`${name}: from this machine yes, from others over TCP ${overTcp}, over UDP ${overUdp}`, () => {
    const proc = Proc[name as keyof typeof Proc];
    const expected = (isLetIn: boolean) => (isLetIn ? AuthStat.AUTH_OK : AuthStat.AUTH_TOOWEAK);
    for (const caller of LOCAL) assert.is(authorize(proc, caller), AuthStat.AUTH_OK);
    assert.is(authorize(proc, OVER_TCP), expected(overTcp));
    assert.is(authorize(proc, OVER_UDP), expected(overUdp));
    assert.is(authorize(proc, OVER_UDP6), expected(overUdp));
  });
}

test("a procedure that there is not yet is not answered blindly either", () => {
  assert.is(authorize(13, OVER_UDP), AuthStat.AUTH_TOOWEAK);
});

test("calls are passed on for this machine, and for others only when that was asked for", () => {
  const call = { prog: 300_000, proc: 7 };
  for (const caller of LOCAL) assert.is(mayForward(caller, call, false), true);
  for (const caller of [OVER_TCP, OVER_UDP]) {
    assert.is(mayForward(caller, call, false), false);
    assert.is(mayForward(caller, call, true), true);
  }
});

test("programs that trust addresses are called for nobody, except for procedure 0", () => {
  for (const prog of [100_000, 100_003, 100_004, 100_005, 100_007, 100_009, 100_011]) {
    for (const caller of [...LOCAL, OVER_UDP]) {
      assert.is(mayForward(caller, { prog, proc: 1 }, true), false);
      assert.is(mayForward(caller, { prog, proc: 0 }, true), true);
    }
  }
});

test("an answer by datagram to elsewhere is no longer than the call", () => {
  assert.is(mayBeAnswered(OVER_UDP, 20, 36), true);
  assert.is(mayBeAnswered(OVER_UDP, 20, 40), false);
  assert.is(mayBeAnswered(OVER_TCP, 20, 40_000), true);
  for (const caller of LOCAL) assert.is(mayBeAnswered(caller, 20, 40_000), true);
});

test.run();

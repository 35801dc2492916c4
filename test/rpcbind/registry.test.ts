import { test } from "uvu";
import * as assert from "uvu/assert";
import { mayUnregister, type Owner, ownerOfUid, UNKNOWN } from "../../src/rpcbind/owner.ts";
import { type Entry, Registry } from "../../src/rpcbind/registry.ts";

const ROOT = ownerOfUid(0, true);
const ALICE = ownerOfUid(1000, true);
const BOB = ownerOfUid(1001, true);
const CLAIMED_ALICE = ownerOfUid(1000, false);
const CLAIMED_ROOT = ownerOfUid(0, false);

function entry(vers: number, netid: string, address: string, owner: Owner = ALICE): Entry {
  return { prog: 300_000, vers, netid, address, owner };
}

const V1_TCP = entry(1, "tcp", "127.0.0.1.35.41");
const V1_UDP = entry(1, "udp", "127.0.0.1.35.41");
const V2_TCP = entry(2, "tcp", "127.0.0.1.35.42");

function registryOf(...entries: readonly Entry[]): Registry {
  const registry = new Registry();
  for (const one of entries) assert.ok(registry.set(one));
  return registry;
}

test("RFC 1833 §2.2.1 SET: a program has one address a version and transport, in the order of coming", () => {
  const registry = registryOf(V1_TCP, V1_UDP, V2_TCP);
  assert.is(registry.set({ ...V1_TCP, address: "127.0.0.1.35.43" }), false);
  assert.equal(registry.list(), [V1_TCP, V1_UDP, V2_TCP]);
});

test("SET: the same address again is no conflict, and changes nothing", () => {
  const registry = registryOf(V1_TCP);
  assert.is(registry.set({ ...V1_TCP, owner: BOB }), true);
  assert.equal(registry.list(), [V1_TCP]);
});

test("SET: the table has an end", () => {
  const registry = new Registry(2);
  assert.equal(
    [V1_TCP, V1_UDP, V2_TCP].map((one) => registry.set(one)),
    [true, true, false],
  );
  assert.is(registry.unset(V1_TCP, ALICE), true);
  assert.is(registry.set(V2_TCP), true);
});

const SENSELESS: readonly (readonly [string, string])[] = [
  ["", "127.0.0.1.35.41"],
  ["tcp", ""],
  ["tcp", "127.0.0.1"],
  ["tcp", "127.0.0.1.0.0"],
  ["tcp", "::1.35.41"],
  ["udp", "/run/echo.sock"],
  ["tcp6", "127.0.0.1.35.41"],
  ["local", "127.0.0.1.35.41"],
  ["local", "echo.sock"],
  ["local", `/${"x".repeat(107)}`],
  ["tcp\u001b[2J", "127.0.0.1.35.41"],
  ["sctp", "\u001b[2J"],
  ["sctp", "a b"],
  ["local", "/run/\u009b2J"],
  ["local", `/${"é".repeat(54)}`],
  ["n".repeat(17), "x"],
];

for (const [netid, address] of SENSELESS) {
  test(`SET: ${JSON.stringify([netid, address]).slice(0, 60)} makes no sense`, () => {
    assert.is(new Registry().set(entry(1, netid, address)), false);
  });
}

test("SET: other transports than are served here are taken, whatever their addresses look like", () => {
  registryOf(
    entry(1, "tcp6", "::.35.41"),
    entry(1, "udp6", "2001:db8::1.35.41"),
    entry(1, "local", "/run/echo.sock"),
    entry(2, "local", "/run/my app/josé.sock"),
    entry(1, "rdma", "0.0.0.0.78.81"),
    entry(1, "ticots", "host.rpc"),
  );
});

test("RFC 1833 §2.2.1 UNSET: one transport, or all when none is named; others stay", () => {
  const registry = registryOf(V1_TCP, V1_UDP, V2_TCP);
  assert.is(registry.unset({ ...V1_TCP, netid: "udp" }, ALICE), true);
  assert.equal(registry.list(), [V1_TCP, V2_TCP]);
  assert.ok(registry.set(V1_UDP));
  assert.is(registry.unset({ prog: V1_TCP.prog, vers: 1, netid: undefined }, ALICE), true);
  assert.equal(registry.list(), [V2_TCP]);
});

test("UNSET: what is not there is no failure, as with rpcbind", () => {
  assert.is(new Registry().unset(V1_TCP, UNKNOWN), true);
});

test("RFC 1833 §2.2.1 UNSET: only the owner and the superuser take a registration back", () => {
  const registry = registryOf(V1_TCP);
  assert.is(registry.unset(V1_TCP, BOB), false);
  assert.is(registry.unset(V1_TCP, UNKNOWN), false);
  assert.is(registry.unset(V1_TCP, CLAIMED_ALICE), false);
  assert.is(registry.unset(V1_TCP, CLAIMED_ROOT), false);
  assert.is(registry.unset(V1_TCP, ROOT), true);
  assert.ok(registry.set(V1_TCP));
  assert.is(registry.unset(V1_TCP, ALICE), true);
});

test("UNSET on all transports takes all back or none", () => {
  const registry = registryOf(V1_TCP, { ...V1_UDP, owner: BOB });
  assert.is(registry.unset({ prog: V1_TCP.prog, vers: 1, netid: undefined }, ALICE), false);
  assert.is(registry.list().length, 2);
});

test("a claim is worth what another claim is, and less than a proof", () => {
  const allowed: readonly (readonly [Owner, Owner, boolean])[] = [
    [CLAIMED_ALICE, CLAIMED_ALICE, true],
    [ALICE, CLAIMED_ALICE, true],
    [CLAIMED_ROOT, CLAIMED_ALICE, true],
    [BOB, CLAIMED_ALICE, false],
    [UNKNOWN, CLAIMED_ALICE, false],
    [UNKNOWN, UNKNOWN, true],
    [CLAIMED_ALICE, ALICE, false],
    [CLAIMED_ROOT, ALICE, false],
    [CLAIMED_ROOT, ROOT, false],
    [ROOT, ALICE, true],
  ];
  for (const [caller, owner, expected] of allowed) {
    assert.is(mayUnregister(caller, owner), expected, JSON.stringify([caller, owner]));
  }
});

test("RFC 1833 §2.2.1 GETADDR: the version that is asked for, or else another; GETVERSADDR: that or none", () => {
  const registry = registryOf(V1_TCP, V2_TCP, V1_UDP);
  assert.equal(registry.find(V1_TCP), V1_TCP);
  assert.equal(registry.find(V2_TCP), V2_TCP);
  assert.equal(registry.find({ ...V1_TCP, vers: 9 }), V2_TCP);
  assert.is(registry.find({ ...V1_TCP, netid: "tcp6" }), undefined);
  assert.is(registry.find({ ...V1_TCP, prog: 1 }), undefined);
  assert.equal(registry.findExact(V2_TCP), V2_TCP);
  assert.is(registry.findExact({ ...V1_TCP, vers: 9 }), undefined);
});

test("RFC 5531 §9 PROG_MISMATCH: the range of versions on a transport", () => {
  const registry = registryOf(entry(3, "tcp", "127.0.0.1.35.41"), V1_TCP, V1_UDP);
  assert.equal(registry.versions(V1_TCP), { low: 1, high: 3 });
  assert.equal(registry.versions(V1_UDP), { low: 1, high: 1 });
  assert.is(registry.versions({ prog: 1, netid: "tcp" }), undefined);
});

test.run();

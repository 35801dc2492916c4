import { test } from "uvu";
import * as assert from "uvu/assert";
import { tcpNetwork } from "../../../../src/kv/front/tcp-network.ts";
import { RAFT_ADDRESS_MAX, RaftV1Client } from "../../../../src/kv/gen/raft.ts";
import { memberAddress } from "../../../../src/kv/native/members/address.ts";
import { RpcAddressError } from "../../../../src/oncrpc/index.ts";
import fc from "../../../support/fast-check.ts";

test("host names and IP addresses are accepted", () => {
  for (const address of [
    "db_1.example.:9001",
    "10.0.0.7:1",
    "[::1]:9001",
    "[fe80::1%eth0]:9001",
    "bücher:9001",
  ])
    assert.is(memberAddress(address), address);
  assert.is(memberAddress("[127.0.0.1]:09001"), "127.0.0.1:9001");
});

test("an address that cannot be stored, parsed again or resolved is rejected", () => {
  for (const address of [
    "[[127.0.0.1]:9004",
    "[a:b]:1",
    "a\0b:1",
    "a,b:1",
    "$(id):1",
    `${"é".repeat(200)}:1`,
  ])
    assert.throws(
      () => memberAddress(address),
      (error: unknown) => error instanceof RpcAddressError,
      address,
    );
});

test("the stored form of every accepted address is accepted unchanged", async () => {
  const parts = fc.array(fc.constantFrom("[", "]", ":", "::1", "a", ".", "%", "é".repeat(100)), {
    maxLength: 5,
  });
  const property = fc.property(parts, (host) => {
    let stored: string;
    try {
      stored = memberAddress(`${host.join("")}:1`);
    } catch (error) {
      return error instanceof RpcAddressError;
    }
    return memberAddress(stored) === stored && Buffer.byteLength(stored) <= RAFT_ADDRESS_MAX;
  });
  await fc.assert(property, { numRuns: 5_000 });
});

test("a member whose stored address is malformed is merely unreachable", async () => {
  const link = tcpNetwork(undefined, () => {}).link("[127.0.0.1:9004", {
    onConnect() {},
    onDisconnect() {},
  });
  const error = await new RaftV1Client(link).null().catch((failure) => failure);
  link.close();
  assert.is(error.code, "CONNECT_FAILED");
});

test.run();

import { test } from "uvu";
import * as assert from "uvu/assert";
import { CallMemory } from "../../../src/kv/etcd/call-memory.ts";
import type { EtcdClient } from "../../../src/kv/etcd/client.ts";
import { realClock } from "../../../src/kv/front/real-ports.ts";

function admittedCalls(argumentBytes: number): number {
  const memory = new CallMemory({ clock: realClock } as EtcdClient, undefined);
  return Array.from({ length: 3_000 }).filter(() => memory.tryToEnter(argumentBytes)).length;
}

test("a gateway admits 2,048 requests, or 64 MiB of arguments and one more request", () => {
  assert.is(admittedCalls(100), 2_048);
  assert.is(admittedCalls(1 << 20), 65);
});

test.run();

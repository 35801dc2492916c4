import { Socket } from "node:net";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { raceAddresses } from "../../../src/oncrpc/stream/address-race.ts";

const { signal } = new AbortController();

test("the third address is reached while two are silent, and their attempts are then cancelled", async () => {
  const socket = new Socket();
  const silent: AbortSignal[] = [];
  const connect = async (ip: string, attempt: AbortSignal): Promise<Socket> => {
    if (ip !== "healthy") return new Promise(() => silent.push(attempt));
    assert.not(silent.some(({ aborted }) => aborted));
    return socket;
  };
  assert.is(await raceAddresses(Promise.resolve(["a", "b", "healthy"]), connect, signal, 6), socket);
  assert.is(silent.filter(({ aborted }) => aborted).length, 2);
});

test("if all addresses fail, the first error is reported", async () => {
  const race = raceAddresses(Promise.resolve(["a", "b"]), (ip) => Promise.reject(new Error(ip)), signal, 6);
  assert.is(await race.catch((error: Error) => error.message), "a");
});

test("a cancellation does not wait for the lookup", async () => {
  const caller = new AbortController();
  const race = raceAddresses(new Promise(() => {}), async () => new Socket(), caller.signal, 6);
  caller.abort("cancelled");
  assert.is(await race.catch((reason: unknown) => reason), "cancelled");
});

test.run();

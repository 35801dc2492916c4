import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type AwaitedLock, type HeldLock, WorkerLock } from "../../../src/oncrpc/udp/worker-lock.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { until } from "../../support/until.ts";

const LACK = process.platform === "linux" ? undefined : "only Linux has abstract sockets";
const NEVER = new AbortController().signal;

testThatNeeds(LACK, "a lock has one holder among those who share a secret", async () => {
  const secret = randomBytes(48);
  const held = (await new WorkerLock(secret, "port").contend(NEVER)) as HeldLock;
  held.announce("some text");
  const awaited = (await new WorkerLock(secret, "port").contend(NEVER)) as AwaitedLock;
  assert.is(awaited.text, "some text");
  ((await new WorkerLock(randomBytes(48), "port").contend(NEVER)) as HeldLock).release();
  held.release();
  await awaited.released;
  ((await new WorkerLock(secret, "port").contend(NEVER)) as HeldLock).release();
});

testThatNeeds(
  LACK,
  "a process that takes the lock's name and repeats an answer is not believed",
  async () => {
    const lock = new WorkerLock(randomBytes(48), "port");
    const held = (await lock.contend(NEVER)) as HeldLock;
    held.announce("some text");
    const path = Reflect.get(lock, "path");
    const [answer] = await once(connect(path).end("a challenge"), "data");
    held.release();

    let attempts = 0;
    const stranger = createServer((socket) => {
      attempts += 1;
      socket.on("error", () => {}).once("data", () => socket.write(answer));
    });
    await once(stranger.listen(path), "listening");
    const contending = lock.contend(NEVER);
    await until(() => attempts >= 2, "the answer is rejected");
    stranger.close();
    ((await contending) as HeldLock).release();
  },
);

test.run();

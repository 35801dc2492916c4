import { test } from "uvu";
import * as assert from "uvu/assert";
import { AcceptStat, RpcClient, RpcServer, tcpTransport } from "../../src/oncrpc/index.ts";
import { madeOf, PendingResult } from "../../src/oncrpc/pending-result.ts";
import { ECHO, echoService } from "../support/echo-service.ts";
import { until } from "../support/until.ts";

test("listeners are told after the code that resolved, in its order, of the first result", async () => {
  const told: string[] = [];
  const [early, late] = [new PendingResult<string>(), new PendingResult<string>()];
  late.listen((result) => told.push(result));
  early.resolve("early");
  early.listen((result) => told.push(result));
  late.resolve("late");
  late.resolve("again");
  assert.equal(told, []);
  await until(() => told.length > 0, "they are told");
  assert.equal(told, ["early", "late"]);
});

test("a pending result can be awaited more than once, but a second listener would lose the first, and is refused", async () => {
  const pending = new PendingResult<number>();
  const both = Promise.all([pending, pending.then((result) => result + 1)]);
  pending.resolve(1);
  assert.equal(await both, [1, 2]);
  assert.throws(() => pending.listen(() => {}), /has a listener already/);
});

test("madeOf takes a result, a promise and a pending result alike", async () => {
  const pending = new PendingResult<number>();
  const made = [1, Promise.resolve(2), pending].map((returned) => madeOf(returned, (number) => 10 * number));
  pending.resolve(3);
  assert.is(made[0], 10);
  assert.equal(await Promise.all(made), [10, 20, 30]);
});

test("of calls that waited together, only the one fails whose answer cannot be made", async () => {
  const waiting: PendingResult<number>[] = [];
  const answer = (at: number): Uint8Array => {
    if (at === 1) throw new Error("thrown");
    return Uint8Array.of(at);
  };
  const failures: string[] = [];
  const server = new RpcServer({
    services: [
      echoService(() => {
        waiting.push(new PendingResult());
        return madeOf(waiting.at(-1)!, answer);
      }),
    ],
    onHandlerError: (error) => failures.push((error as Error).message),
  });
  const client = new RpcClient(tcpTransport(await server.listen()));
  try {
    const outcomes = [0, 1, 2].map((at) =>
      client.call(ECHO, Uint8Array.of(at)).then(
        (result) => [...result],
        (error) => error.acceptStat,
      ),
    );
    await until(() => waiting.length === 3, "all wait");
    for (const [at, pending] of waiting.entries()) pending.resolve(at);
    assert.equal(await Promise.all(outcomes), [[0], AcceptStat.SYSTEM_ERR, [2]]);
    assert.equal(failures, ["thrown"]);
  } finally {
    client.close();
    await server.close();
  }
});

test.run();

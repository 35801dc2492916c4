import { test } from "uvu";
import * as assert from "uvu/assert";
import { KeyedMutex, TaskChain } from "../../src/base/task-chain.ts";
import { turns } from "../support/until.ts";

/** Tasks that run until the test ends them. */
function tasks() {
  const started: string[] = [];
  const ends = new Map<string, (error?: Error) => void>();
  const task = (name: string) => () =>
    new Promise<string>((resolve, reject) => {
      started.push(name);
      ends.set(name, (error) => (error === undefined ? resolve(name) : reject(error)));
    });
  const end = (name: string, error?: Error) => {
    ends.get(name)!(error);
    return turns();
  };
  return { started, task, end };
}

test("a chain starts each task when the one before has ended, also with an error", async () => {
  const { started, task, end } = tasks();
  const chain = new TaskChain();
  const outcomes = Promise.all([chain.run(task("a")).catch(String), chain.run(task("b"))]);
  void chain.idle().then(() => started.push("idle"));
  assert.equal(started, []);
  await turns();
  assert.equal(started, ["a"]);
  await end("a", new Error("as told"));
  assert.equal(started, ["a", "b"]);
  await end("b");
  assert.equal(started, ["a", "b", "idle"]);
  assert.equal(await outcomes, ["Error: as told", "b"]);
});

test("a task waits only for the earlier tasks that share one of its keys", async () => {
  const { started, task, end } = tasks();
  const mutex = new KeyedMutex();
  mutex.take(["a"], task("a")).catch(() => {});
  void mutex.take(["b"], task("b"));
  void mutex.take(["a", "b"], task("both"));
  assert.equal(started, ["a", "b"]);
  await end("a", new Error("as told"));
  assert.equal(started, ["a", "b"]);
  await end("b");
  assert.equal(started, ["a", "b", "both"]);
});

test.run();

/** A `kv_server` with the bug that the variable BUG names, for `assertions.test.ts`. Without it, the server is correct. */
import { runServer } from "../../../src/cli/kv-server/program.ts";
import { Log } from "../../../src/kv/native/log/log.ts";
import { APPLY, SessionTable } from "../../../src/kv/native/state/sessions.ts";
import { MvccStore } from "../../../src/kv/native/store/mvcc-store.ts";
import { violated } from "../../../src/kv/platform/invariant.ts";

/** Makes an assertion fail in a method, once the store has the key "trigger". */
function failIn(prototype: object, method: string): void {
  let isTriggered = false;
  const { putAt } = MvccStore.prototype;
  MvccStore.prototype.putAt = function (at, value) {
    isTriggered ||= Buffer.from(at.key).toString() === "trigger";
    return putAt.call(this, at, value);
  };
  const real = Reflect.get(prototype, method);
  Reflect.set(prototype, method, function (this: object, ...args: unknown[]): unknown {
    if (isTriggered) violated(`a rule of ${method}`, { number: 7 });
    return real.apply(this, args);
  });
}

/** Fails in the middle of applying a put of the key "poison", when the store has already changed. */
function failAfterPoison(fail: () => never): void {
  const { putAt } = MvccStore.prototype;
  MvccStore.prototype.putAt = function (at, value) {
    const result = putAt.call(this, at, value);
    return Buffer.from(at.key).toString() === "poison" ? fail() : result;
  };
}

const BUGS: Readonly<Record<string, () => void>> = {
  retry() {
    SessionTable.prototype.admit = () => APPLY;
  },
  assertion: () => failAfterPoison(() => violated("no key is poison", { number: 7 })),
  exception: () =>
    failAfterPoison(() => {
      throw new TypeError("a key is poison");
    }),
  evaluation: () => failIn(MvccStore.prototype, "ageAt"),
  read: () => failIn(MvccStore.prototype, "peek"),
  measurement: () => failIn(Log.prototype, "capacityWith"),
  shutdown: () => failIn(Log.prototype, "close"),
};

BUGS[process.env["BUG"] ?? ""]?.();
await runServer(process.argv);

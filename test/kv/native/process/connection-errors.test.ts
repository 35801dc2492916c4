import { test } from "uvu";
import * as assert from "uvu/assert";
import { endingOnDamage } from "../../../../src/kv/native/process/connection-errors.ts";
import { StoreDamagedError } from "../../../../src/kv/native/store/format/errors.ts";

test("of the errors in a connection only damaged data and a failing disk end the server", () => {
  const kinds: string[] = [];
  const report = endingOnDamage(({ kind }) => kinds.push(kind));
  const ofSystem = (code: string): Error => Object.assign(new Error(code), { code });
  const damage = new StoreDamagedError("store", 1, "a record fails its checksum");
  for (const error of [new TypeError(), undefined, ofSystem("EPIPE"), damage, ofSystem("EIO")])
    report({ kind: "connectionFailed", peer: "mars:1", error });
  assert.equal(kinds, ["connectionFailed", "connectionFailed", "connectionFailed", "failed", "failed"]);
  for (const error of [damage, ofSystem("EIO")])
    report({ kind: "callFailed", procedure: "KV_GET", peer: "mars:1", error });
  assert.equal(kinds.slice(5), ["failed", "callFailed"]);
});

test.run();

import { test } from "uvu";
import * as assert from "uvu/assert";
import { connectionErrorsTo } from "../../../src/kv/server/connection-errors.ts";
import { StoreDamagedError } from "../../../src/kv/store/errors.ts";

test("of the errors in a connection only damaged data and a failing disk end the server", () => {
  const kinds: string[] = [];
  const report = connectionErrorsTo(({ kind }) => kinds.push(kind));
  const ofSystem = (code: string): Error => Object.assign(new Error(code), { code });
  const damage = new StoreDamagedError("store", 1, "a record fails its checksum");
  for (const error of [new TypeError(), undefined, ofSystem("EPIPE"), damage, ofSystem("EIO")])
    report(error, "mars:1");
  assert.equal(kinds, ["connectionFailed", "connectionFailed", "connectionFailed", "failed", "failed"]);
});

test.run();

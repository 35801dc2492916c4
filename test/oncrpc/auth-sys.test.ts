import { test } from "uvu";
import * as assert from "uvu/assert";
import { authSys } from "../../src/oncrpc/index.ts";

const { geteuid, getegid, getgroups } = process;
test.before(
  () => void Object.assign(process, { geteuid: () => 0, getegid: () => 0, getgroups: () => [0, 6, 27] }),
);
test.after(() => void Object.assign(process, { geteuid, getegid, getgroups }));

function identityOf(claims: object): unknown[] {
  const { uid, gid, gids } = authSys(claims);
  return [uid, gid, gids];
}

test("a credential for this process has its groups", () => {
  for (const claims of [{}, { uid: 0 }, { machineName: "mars" }, { gid: undefined, gids: undefined }])
    assert.equal(identityOf(claims), [0, 0, [6, 27]]);
});

test("a credential for another identity inherits no group", () => {
  assert.equal(identityOf({ uid: 1000 }), [1000, 65_534, []]);
  assert.equal(identityOf({ uid: 1000, gid: 0 }), [1000, 0, []]);
  assert.equal(identityOf({ uid: 1000, gids: [4] }), [1000, 65_534, [4]]);
  assert.equal(identityOf({ gid: 100 }), [0, 100, []]);
});

test.run();

// test-alone
/** How a server without root applies the ACL that it has read. A process warns only once of an unreadable ACL. */
import { chmodSync, promises, writeFileSync } from "node:fs";
import { join } from "node:path";
import { mock } from "node:test";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type AclEntry, AclReader, AclTag } from "../../src/nfs/adapter/acl-reader.ts";
import { fromPromises } from "../../src/nfs/index.ts";
import { lackOfLinux, testThatNeeds } from "../support/needs.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";
import { warningsOf, withMocks } from "../support/with-mocks.ts";
import { statusOf, withNfs } from "./support.ts";

const SERVER = 54_320;
const NAMED = 54_321;
const STRANGER = 54_322;

/** Returns the status of each user's READ of a file whose mode lets everybody read. */
async function readAs(uids: readonly number[], acl: AclEntry[] | undefined): Promise<string[]> {
  const directory = scratchDirectory();
  writeFileSync(join(directory, "file"), "text");
  chmodSync(join(directory, "file"), 0o644);
  const files = await fromPromises(promises, directory);
  const statuses: string[] = [];
  const install = (): void => {
    mock.method(process as { geteuid(): number }, "geteuid", () => SERVER);
    mock.method(AclReader.prototype, "read", async () => acl);
  };
  await withMocks(install, () =>
    withNfs(files, {}, async (as) => {
      const file = await as(0).at("file");
      for (const uid of uids) statuses.push(await statusOf(as(uid).read({ file, offset: 0n, count: 1 })));
    }),
  );
  return statuses;
}

testThatNeeds(
  lackOfLinux(),
  "the entry for others applies only to users that no other entry matches",
  async () => {
    const acl = [
      { tag: AclTag.USER, id: NAMED, rights: 0 },
      { tag: AclTag.OTHER, id: 0, rights: 4 },
    ];
    assert.equal(await readAs([NAMED, STRANGER], acl), ["ACCES", "OK"]);
  },
);

testThatNeeds(lackOfLinux(), "an ACL that cannot be read denies access, with one warning", async () => {
  const warnings = await warningsOf(async () => {
    assert.equal(await readAs([NAMED, STRANGER], undefined), ["ACCES", "ACCES"]);
  });
  assert.is(warnings.length, 1);
  assert.match(warnings[0]!, /cannot read the ACL of .*file, so user 54321 has no access/);
});

test.run();

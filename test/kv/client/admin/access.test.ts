/** A change of permissions that is sent twice does not undo a later one. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_MAY_ADMINISTER, KV_MAY_READ, KvStatus } from "../../../../src/kv/gen/kv.ts";
import { KvClient, KvUncertainError } from "../../../../src/kv/index.ts";
import { failureOfClass } from "../../../support/failure.ts";
import { FakeKvServer } from "../../../support/fake-kv-server.ts";

const ALL_KEYS = { denied: false, start: new Uint8Array(0), end: new Uint8Array(0) };
const BOB = { who: "user:bob", may: KV_MAY_READ, ...ALL_KEYS };

let server: FakeKvServer;
let kv: KvClient;

const holders = async () => (await kv.access.list()).rights.map(({ who }) => who);

/** Applies the next change, runs `meanwhile`, and only then tells the client that the outcome is unknown. */
function loseNextResponse(meanwhile: () => Promise<unknown>): void {
  const original = server.changeAccess;
  server.changeAccess = async (args) => {
    server.changeAccess = original;
    const { header } = await server.changeAccess(args);
    await meanwhile();
    return { header, result: { status: KvStatus.KV_UNCERTAIN, message: "lost" } };
  };
}

test.before.each(async () => {
  server = new FakeKvServer();
  kv = new KvClient({ servers: [await server.listen()], timeoutMs: 60_000 });
  await kv.access.change({ granted: [{ who: "user:root", may: KV_MAY_ADMINISTER, ...ALL_KEYS }] });
});

test.after.each(async () => {
  kv.close();
  await server.close();
});

test("a grant whose response is lost succeeds, and is applied once", async () => {
  loseNextResponse(async () => {});
  await kv.access.change({ granted: [BOB] });
  assert.is((await kv.access.list()).rightsVersion, 2);
});

test("a retried grant does not undo a revocation", async () => {
  loseNextResponse(() => kv.access.change({ revoked: [BOB] }));
  await failureOfClass(KvUncertainError, kv.access.change({ granted: [BOB] }));
  assert.equal(await holders(), ["user:root"]);
});

test("concurrent changes all succeed", async () => {
  const users = ["user:a", "user:b", "user:c"];
  await Promise.all(users.map((who) => kv.access.change({ granted: [{ ...BOB, who }] })));
  assert.equal((await holders()).sort(), [...users, "user:root"]);
});

test("a change whose response is lost is uncertain if the permissions can no longer be listed", async () => {
  loseNextResponse(async () => server.faultOf.set("KV_ACCESS", { kind: "deny", isApplied: false }));
  await failureOfClass(KvUncertainError, kv.access.change({ granted: [BOB] }));
  assert.is(server.store.machine.access.version, 2);
});

test("a denial is removed only through revokedDenials", async () => {
  const denial = { ...BOB, denied: true };
  await kv.access.change({ granted: [{ ...BOB, who: "user:root", may: KV_MAY_ADMINISTER }, BOB, denial] });
  const bobs = async () => (await kv.access.list()).rights.filter(({ who }) => who === BOB.who);
  await failureOfClass(TypeError, kv.access.change({ revoked: await bobs() }));
  await failureOfClass(TypeError, kv.access.change({ revokedDenials: await bobs() }));
  assert.is((await bobs()).length, 2);
  await kv.access.change({ revokedDenials: [denial] });
  assert.equal(
    (await bobs()).map(({ denied }) => denied),
    [false],
  );
});

test.run();

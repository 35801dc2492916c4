import { X509Certificate } from "node:crypto";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { makeCertificate } from "../../../src/cli/kv-client/certs/make-certificate.ts";
import { WatcherSlots } from "../../../src/kv/front/watcher-slots.ts";
import type { TlsSession } from "../../../src/oncrpc/tls-session.ts";

async function sessionOf(user: string): Promise<TlsSession> {
  const { certificate } = await makeCertificate({ kind: "client", user, groups: [] }, 1);
  return { protocol: "TLSv1.3", cipher: "", peerCertificate: new X509Certificate(certificate) };
}

function admitted(slots: WatcherSlots, peerAt: (at: number) => string, tls?: TlsSession): number {
  return Array.from({ length: 300 }, (_, at) => slots.enter({ peer: peerAt(at), tls })).filter(Boolean)
    .length;
}

test("a user on many machines leaves the reserve to another user on the same machines", async () => {
  const slots = WatcherSlots.within(256);
  assert.is(
    admitted(slots, (at) => `host${at}:0`, await sessionOf("leaky")),
    224,
  );
  assert.is(
    admitted(slots, (at) => `host${at}:0`, await sessionOf("ann")),
    4,
  );
});

test("without TLS, the reserve serves other addresses, but never takes the last connection", () => {
  const shares = (connections: number): number[] => {
    const slots = WatcherSlots.within(connections);
    return ["a", "b", "c"].map((host) => admitted(slots, (at) => `${host}:${at}`));
  };
  assert.equal(shares(256), [224, 4, 2]);
  assert.equal(shares(16), [14, 1, 0]);
  assert.equal(shares(8), [7, 0, 0]);
});

test("a connection holds one slot until its last call ends", () => {
  const slots = new WatcherSlots(1);
  for (const leave of [slots.enter({ peer: "a:1" })!, slots.enter({ peer: "a:1" })!]) {
    assert.not(slots.enter({ peer: "a:2" }));
    leave();
  }
  assert.equal([slots.use.used, slots.use.refusals], [0, 2]);
});

test.run();

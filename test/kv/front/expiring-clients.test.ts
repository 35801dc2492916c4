import type { X509Certificate } from "node:crypto";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ExpiringClients } from "../../../src/kv/front/expiring-clients.ts";

const DAY_MS = 86_400_000;
const realNow = Date.now;
test.after.each(() => {
  Date.now = realNow;
});

class Bench {
  readonly logged: string[] = [];
  private nowMs = Date.parse("2030-01-01");
  private readonly clients = new ExpiringClients({ nowMs: () => this.nowMs }, (event) => {
    if (event.kind === "clientCertificateEnds") this.logged.push(`${event.user} ${event.daysLeft}`);
  });

  constructor() {
    Date.now = () => this.nowMs;
  }

  /** Returns a function that presents a one-year certificate, whose serial number is the user's name. */
  issue(user: string, daysLeft: number): () => void {
    const endMs = this.nowMs + daysLeft * DAY_MS;
    const certificate = {
      validFrom: new Date(endMs - 365 * DAY_MS).toISOString(),
      validTo: new Date(endMs).toISOString(),
      toLegacyObject: () => ({ subject: { CN: user } }),
    } as X509Certificate;
    const chain = { serials: [user], trustedUntilMs: endMs, endingFirst: certificate };
    return () => this.clients.see(certificate, chain);
  }

  advance(ms: number): void {
    this.nowMs += ms;
  }

  users(...revoked: readonly string[]): string[] {
    return this.clients.list(new Set(revoked)).map(({ user }) => user);
  }
}

test("a user is listed from the last 30 days until 30 days after the expiry, and is logged once a day", () => {
  const bench = new Bench();
  const connect = bench.issue("ann", 31);
  connect();
  assert.equal(bench.users(), []);
  for (let day = 0; day < 2; day++) {
    bench.advance(2 * DAY_MS);
    connect();
    connect();
  }
  assert.equal(bench.logged, ["ann 29", "ann 27"]);
  bench.advance(56 * DAY_MS);
  assert.equal(bench.users(), ["ann"]);
  bench.advance(2 * DAY_MS);
  assert.equal(bench.users(), []);
});

test("a renewal ends the listing, unless another program keeps using the old certificate", () => {
  const bench = new Bench();
  const useOld = bench.issue("ann", 5);
  const useNew = bench.issue("ann", 365);
  for (let second = 0; second < 10; second++) {
    useOld();
    useNew();
    bench.advance(1_000);
    assert.equal(bench.users(), ["ann"]);
  }
  bench.advance(5_000);
  assert.equal(bench.users(), []);
  useOld();
  bench.advance(5_000);
  assert.equal(bench.users(), ["ann"]);
  assert.equal(bench.logged, ["ann 5"]);
});

test("a renewal during an open connection ends the listing when that connection closes", () => {
  const bench = new Bench();
  const useOld = bench.issue("ann", 5);
  useOld();
  bench.issue("ann", 365)();
  for (let second = 0; second < 10; second++) {
    bench.advance(1_000);
    useOld();
    assert.equal(bench.users(), ["ann"]);
  }
  bench.advance(5_000);
  assert.equal(bench.users(), []);
});

test("in every cycle, a user is listed only from the warning period until the move to a renewed certificate", () => {
  const bench = new Bench();
  let useCurrent = bench.issue("ann", 365);
  for (const ageDays of [240, 350, 240, 350, 350]) {
    bench.advance(ageDays * DAY_MS);
    useCurrent();
    assert.equal(bench.users(), ageDays === 350 ? ["ann"] : []);
    const useOld = useCurrent;
    useCurrent = bench.issue("ann", 365);
    useCurrent();
    useOld();
    bench.advance(5_000);
    assert.equal(bench.users(), []);
  }
});

test("a revocation ends the listing", () => {
  const bench = new Bench();
  for (const user of ["ann", "bob"]) bench.issue(user, 5)();
  assert.equal(bench.users("ann"), ["bob"]);
});

test("of any number of users, the 20 most urgent are listed", () => {
  const bench = new Bench();
  for (let user = 1_499; user >= 0; user--) bench.issue(String(user), 1 + user / 100)();
  bench.issue("least urgent", 29)();
  assert.equal(
    bench.users(),
    Array.from({ length: 20 }, (_, user) => String(user)),
  );
});

test.run();

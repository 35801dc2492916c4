/** The verdict on a torture test asks both checkers, and compares the servers; the checkers have tests of their own. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { SeenPair } from "../../support/histories/event.ts";
import { tornTwins } from "../../support/histories/twins.ts";
import { get, nothing, ok, put, range, saw } from "../histories/events.ts";
import { randomHistory } from "../histories/random-history.ts";
import { type FinalServer, findBrokenPromises } from "./verdict.ts";

const SERVERS: readonly FinalServer[] = [1, 2, 3].map((server) => ({ server, revision: 3, storeHash: 7 }));
const SOUND = [put(1, [0, 10], "a", "1", ok(1)), get(2, [11, 20], "a", saw("1", 1))];

/** What servers say of which the last one differs. */
function withThird(changes: Partial<FinalServer>): FinalServer[] {
  return SERVERS.map((server) => (server.server === 3 ? { ...server, ...changes } : server));
}

test("a history without a contradiction and servers that agree are accepted", () => {
  assert.equal(findBrokenPromises(SOUND, SERVERS), []);
});

test("what both checkers find is told, with the operations", () => {
  const stale = [...SOUND, get(2, [21, 30], "a", nothing())];
  const broken = findBrokenPromises(stale, SERVERS);
  assert.is(broken.length, 2);
  for (const text of broken) assert.match(text, "#2 process 2, 21 to 30 ms: linearizable get a → not found");
});

test("what only the revisions show is told", () => {
  const crossed = [put(1, [0, 10], "a", "1", ok(2)), put(1, [11, 20], "b", "1", ok(1))];
  assert.match(findBrokenPromises(crossed, SERVERS).join(), "The write made revision 1, but 2 was known");
});

test("what only the search for an order shows is told", () => {
  const events = [
    put(1, [0, 5], "a", "v1", { kind: "unknown" }, { ifRevision: 0 }),
    put(2, [0, 6], "a", "v2", { kind: "unknown" }, { ifRevision: 0 }),
    put(3, [7, 9], "a", "v3", ok(3, 2, 3)),
  ];
  assert.match(findBrokenPromises(events, SERVERS).join(), 'Key "a": no order of its operations');
});

test("half of a transaction is found", () => {
  const pair = (key: string, modRevision: number): SeenPair => {
    return { key, value: key, modRevision, createRevision: modRevision, keyVersion: 1 };
  };
  const both = [pair("twins/x/a", 1), pair("twins/x/b", 2)];
  const shows = (pairs: readonly SeenPair[]): string[] =>
    tornTwins([range(1, [0, 1], ["", ""], { kind: "ok", revision: 2, pairs, more: false })]);
  assert.equal(shows(both), []);
  assert.equal(shows([]), []);
  assert.is(shows(both.slice(0, 1)).length, 1);
  assert.is(shows([pair("twins/x/a", 1), pair("twins/x/b", 3)]).length, 1);
});

test("servers that differ are found", () => {
  assert.equal(findBrokenPromises(SOUND, withThird({ storeHash: 8 })), [
    "server 3 has revision 3 and hash 8, server 1 3 and 7",
  ]);
  assert.equal(findBrokenPromises(SOUND, withThird({ revision: 2 })), [
    "server 3 has revision 2 and hash 7, server 1 3 and 7",
  ]);
});

test("a search that was given up is no acceptance", () => {
  const options = { seed: 15, processes: 8, keys: 1, operations: 2_000, unknownPerMille: 300 };
  const events = randomHistory({ ...options, values: ["x", "y", "z"] });
  assert.equal(findBrokenPromises(events, SERVERS, 1_000), [
    "It was not found out whether the operations on k0 have an order.",
  ]);
});

test.run();

import { test } from "uvu";
import * as assert from "uvu/assert";
import { EtcdMembers } from "../../../src/kv/etcd/members.ts";

test("of two members that claim to lead, the gateway prefers the one with the higher term", async () => {
  for (const terms of [
    ["9", "10"],
    ["10", "9"],
  ]) {
    const endpoints = terms.map((term, at) => ({ url: `http://localhost:${at + 1}`, term }));
    const reports = new Map(
      endpoints.map((endpoint, at) => {
        const memberId = String(at + 1);
        const status = { header: { memberId, raftTerm: endpoint.term }, leader: memberId };
        return [endpoint, { status, cluster: { hasLeader: true } }];
      }),
    );
    const preferredTerms: string[] = [];
    const etcd = {
      endpoints,
      pin: { survey: async () => ({ reports, strays: [] }) },
      prefer: ({ term }: { term: string }) => preferredTerms.push(term),
    };
    await new EtcdMembers(etcd as never).look();
    assert.equal(preferredTerms, ["10"]);
  }
});

test.run();

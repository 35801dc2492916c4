/** Which certificates may act for a member of the cluster. */
import { X509Certificate } from "node:crypto";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { RAFT_HELLO, type RaftHelloArgs } from "../../../../src/kv/gen/raft.ts";
import { forServers } from "../../../../src/kv/native/handlers/peer-guard.ts";
import { foundingCluster } from "../../../../src/kv/native/members/cluster.ts";
import type { DirectoryIdentity } from "../../../../src/kv/native/members/identity.ts";
import { Membership } from "../../../../src/kv/native/members/membership.ts";
import { AuthStat } from "../../../../src/oncrpc/index.ts";
import type { CallContext } from "../../../../src/oncrpc/procedure.ts";
import { Authority, CERTIFICATE_TOOLS_MISSING } from "../../../support/certificates.ts";
import { lackOf, testThatNeeds } from "../../../support/needs.ts";

testThatNeeds(lackOf(CERTIFICATE_TOOLS_MISSING), "a member list is adopted only from a member's host", () => {
  const authority = new Authority();
  const members = [1, 2].map((server) => ({ server, incarnation: server, address: `db${server}.test:1` }));
  const membership = new Membership(
    members[0] as DirectoryIdentity,
    foundingCluster(7, members),
    async () => {},
  );
  const { prog, vers, proc } = RAFT_HELLO;
  const handler = ({ cluster }: RaftHelloArgs): void => membership.hear(cluster);
  const procedures = new Map([[proc, { procedure: RAFT_HELLO, handler }]]);
  const guarded = forServers(
    { name: "RAFT_V1", prog, vers, procedures },
    () => membership.members,
    () => false,
  );
  const announceRemoval = (server: number, host: string): void => {
    const { cert } = authority.issue({ altNames: `DNS:${host}`, keyUsages: "serverAuth,clientAuth" });
    const context = { tls: { peerCertificate: new X509Certificate(cert) } } as CallContext;
    const self = { server, incarnation: server, address: `${host}:1` };
    const cluster = { ...foundingCluster(7, [self]), index: 100 };
    guarded.procedures.get(proc)!.handler({ self, cluster, called: "" }, context);
  };

  announceRemoval(9, "app.test");
  announceRemoval(2, "app.test");
  assert.equal(membership.cluster, foundingCluster(7, members));
  announceRemoval(2, "db2.test");
  assert.ok(membership.isRemoved);
});

testThatNeeds(lackOf(CERTIFICATE_TOOLS_MISSING), "a server learns that its certificate was revoked", () => {
  const { prog, vers, proc } = RAFT_HELLO;
  const procedures = new Map([[proc, { procedure: RAFT_HELLO, handler: () => {} }]]);
  const guarded = forServers(
    { name: "RAFT_V1", prog, vers, procedures },
    () => [],
    () => true,
  );
  const { cert } = new Authority().issue({ altNames: "DNS:db2.test", keyUsages: "serverAuth,clientAuth" });
  const context = { tls: { peerCertificate: new X509Certificate(cert) } } as CallContext;
  assert.throws(
    () => guarded.procedures.get(proc)!.handler({}, context),
    ({ refusedWith }: { refusedWith: { authStat: number } }) =>
      refusedWith.authStat === AuthStat.AUTH_BADCRED,
  );
});

test.run();

// test-mostly-waits
// test-priority
// test-budget-s: 20
// test-limit-ms: 300000
/** A few cells of the matrix in `bench/links`, with less data. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { sundialStore } from "../../../bench/links/sundial-store.ts";
import { LinkWorkload, problemsOf } from "../../../bench/links/workload.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { formatLinkShape, type LinkShape } from "../../support/network/link-shape.ts";
import { enterNetworkNamespaces, withLinkedCluster } from "../../support/network/linked-cluster.ts";
import { VirtualNetwork } from "../../support/network/virtual-network.ts";

const LINKS: readonly LinkShape[] = [
  { rttMs: 30, mbit: 10, lossPercent: 1 },
  { rttMs: 200, mbit: 1000 },
];

const lack = enterNetworkNamespaces();
let network: VirtualNetwork;

for (const link of LINKS) {
  const title = `at ${formatLinkShape(link)}, bulk data causes no election, no failed call and no lost lock`;
  testThatNeeds(lack, title, () => {
    network ??= new VirtualNetwork(3);
    const { clients, hosts } = network;
    network.shapeLinks([clients, ...hosts], link);
    return withLinkedCluster(hosts, async (cluster) => {
      const workload = new LinkWorkload(await sundialStore(cluster, hosts));
      assert.equal(problemsOf(await workload.run({ largeValues: 1, missedValues: 2 })), []);
    });
  });
}

test.run();

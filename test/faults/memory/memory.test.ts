// test-budget-s: 90
// test-limit-ms: 400000
// test-priority
// test-exclusive
/** The short form of `npm run faults -- memory-limits`: a fixed plan in half the memory, without a gateway. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT } from "../../support/child-programs.ts";
import { lackOfMemoryCgroup } from "../../support/memory-cgroup.ts";
import { testThatNeeds } from "../../support/needs.ts";
import type { Plan } from "./plan.ts";
import { runPlan } from "./run.ts";

const PLAN: Plan = {
  hasGateway: false,
  steps: [
    { kind: "leases", count: 20_000 },
    { kind: "sessions", count: 20_000 },
    { kind: "keys", mib: 80, keyBytes: 4_000 },
    {
      kind: "mix",
      loads: [
        { name: "large puts", clients: 60, role: "leader" },
        { name: "stalled uploads", clients: 150, role: "leader" },
      ],
    },
    {
      kind: "mix",
      loads: [{ name: "idle connections", clients: 500, role: "follower" }],
      growth: { mib: 100, keyBytes: 4_000 },
    },
  ],
  finalSignal: "SIGKILL",
};

testThatNeeds(
  lackOfMemoryCgroup(),
  "full servers in 256 MiB survive heavy clients, and start again",
  async () => {
    const lines: string[] = [];
    const subject = { root: ROOT, node: process.execPath, memoryMib: 256 };
    const failure = await runPlan({ label: "short", plan: PLAN, subject, print: (line) => lines.push(line) });
    assert.ok(failure === undefined, [`failed ${failure}`, ...lines].join("\n"));
  },
);

test.run();

// test-mostly-waits
// test-budget-s: 50
// test-limit-ms: 400000
/** The short form of `npm run faults -- ageing`. */
import { test } from "uvu";
import { lackOfLinux, testThatNeeds } from "../../support/needs.ts";
import { age } from "./ageing.ts";
import { fillToLimit } from "./limits.ts";
import { withMembers } from "./site.ts";

testThatNeeds(
  lackOfLinux(),
  "servers that are never restarted stop growing, and recover from a flood of leases",
  () =>
    withMembers(async (site) => {
      await age(site, { rounds: 4, leases: 8_100, visits: 1 });
      await fillToLimit(site, "lease_memory");
    }),
);

test.run();

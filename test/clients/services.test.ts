// test-mostly-waits
// test-limit-ms: 400000
import { fileURLToPath } from "node:url";
import { test } from "uvu";
import { CERTIFICATE_TOOLS_MISSING } from "../support/certificates.ts";
import { loaderFlags } from "../support/loader-flags.ts";
import { lackOf, testThatNeeds } from "../support/needs.ts";
import { type Program, runThroughFaults } from "./services/faults.ts";

const NODE_SERVICE = new URL("./services/node-service.ts", import.meta.url);

const PROGRAMS: readonly Program[] = [
  {
    name: "a Node.js service with an abort signal for each request",
    lack: undefined,
    command: async () => [process.execPath, ...loaderFlags(NODE_SERVICE), fileURLToPath(NODE_SERVICE)],
  },
];

/** The programs share one run, which saves starting a cluster for each. */
let run: Promise<void> | undefined;

for (const { name, lack } of PROGRAMS) {
  const title = `${name} survives a killed server, hung servers and a certificate renewal`;
  testThatNeeds(lack ?? lackOf(CERTIFICATE_TOOLS_MISSING), title, () => {
    run ??= runThroughFaults(PROGRAMS.filter((program) => program.lack === undefined));
    return run;
  });
}

test.run();

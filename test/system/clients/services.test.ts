// test-mostly-waits
// test-limit-ms: 600000
// test-budget-s: 100
// With an empty build cache, most of that time goes into compiling Go's standard library for the race detector.
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { test } from "uvu";
import { CERTIFICATE_TOOLS_MISSING } from "../../support/certificates.ts";
import {
  GO_CLIENT,
  goCommand,
  lackOfGoRaceDetector,
  lackOfPythonPackage,
  pythonCommand,
} from "../../support/languages.ts";
import { loaderFlags } from "../../support/loader-flags.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { type Program, runThroughFaults } from "./services/faults.ts";

const FASTAPI_SERVICE = new URL("./services/fastapi_service.py", import.meta.url);
const GUNICORN_SERVICE = new URL("./services/gunicorn_service.py", import.meta.url);
const GO_SERVICE = new URL("./services/service.go", import.meta.url);
const NODE_SERVICE = new URL("./services/node-service.ts", import.meta.url);

const PROGRAMS: readonly Program[] = [
  {
    name: "a Node.js service with an abort signal for each request",
    lack: undefined,
    command: async () => [process.execPath, ...loaderFlags(NODE_SERVICE), fileURLToPath(NODE_SERVICE)],
  },
  {
    // The race detector makes the exit code 66 if it has found a race.
    name: "a Go service under the race detector with deadlines of 500 ms",
    lack: lackOfGoRaceDetector(),
    command: () => goCommand(fileURLToPath(GO_SERVICE), GO_CLIENT, ["-race"]),
  },
  {
    name: "a FastAPI service under uvicorn",
    lack: lackOfPythonPackage("fastapi") ?? lackOfPythonPackage("uvicorn"),
    command: async () => pythonCommand(fileURLToPath(FASTAPI_SERVICE)),
  },
  {
    name: "a service with preloaded gunicorn workers",
    lack: lackOfPythonPackage("gunicorn"),
    command: async (port) => [
      ...pythonCommand("-m", "gunicorn", "--preload", "--workers=2", "--threads=4", "--no-control-socket"),
      `--bind=127.0.0.1:${port}`,
      `--chdir=${dirname(fileURLToPath(GUNICORN_SERVICE))}`,
      "gunicorn_service:app",
    ],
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

import type { Reach } from "./changed.ts";
import { COSTLY_FILES } from "./costly-files.ts";
import type { TestFile } from "./test-file.ts";

const SYSTEM_OR_FAULT_TEST = /^test\/(?:system|faults)\//;

/** The memory that the quick suite may use, however many cores the machine has. */
export const QUICK_SUITE_BYTES: number = 2 * 2 ** 30;

/**
 * Whether a file belongs to the quick suite, which `npm test` runs. That suite needs only Node.js, skips nothing, and takes
 * about a minute on two cores. It consists of the unit tests that are not costly, and of a few other files that are marked as quick.
 */
export function isQuick(file: TestFile, reach: Reach): boolean {
  if (COSTLY_FILES.has(file.path)) return false;
  if (file.isMarkedQuick) return true;
  return !SYSTEM_OR_FAULT_TEST.test(file.path) && !file.isSlow && !reach.needsMoreThanNode(file.path);
}

/**
 * The files that do not fit the time of `.ci/run`, and that `--rest` runs only with `--all`. Each tests the same part of
 * the product as the file beside it, with another client, another deployment or a larger load.
 */
export const VARIANT_FILES: ReadonlyMap<string, string> = new Map([
  ["test/faults/fuzz/crowd.test.ts", "test/system/e2e/hostile-connections.test.ts"],
  ["test/faults/fuzz/planted-defects.test.ts", "test/faults/fuzz/oracle.test.ts"],
  ["test/faults/memory/cgroup-v2.test.ts", "test/faults/memory/memory.test.ts"],
  ["test/nfs/kernel/kernel.test.ts", "test/nfs/libnfs.test.ts"],
  ["test/system/clients/services.test.ts", "test/system/clients/applications.test.ts"],
  ["test/system/e2e/job-examples.test.ts", "test/system/clients/applications.test.ts"],
  ["test/system/e2e/keys-page-tasks.test.ts", "test/system/e2e/keys-page.test.ts"],
  ["test/system/links/steady-links.test.ts", "test/system/links/histories.test.ts"],
  ["test/system/ops/kubernetes-disasters.test.ts", "test/system/e2e/disaster.test.ts"],
  ["test/system/ops/nginx.test.ts", "test/system/e2e/http.test.ts"],
  ["test/system/ops/procedures.test.ts", "test/system/e2e/members.test.ts"],
  ["test/system/ops/systemd-disasters.test.ts", "test/system/e2e/disaster.test.ts"],
]);

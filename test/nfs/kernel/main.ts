/**
 * `npm run system -- nfs-suites [SUITE...] [SETUP...]`: runs file system test suites in the guest. By default, it runs every
 * suite on every setup. It needs root, and `cargo install --locked fsx@0.3.2 pjdfstest@0.2.2`.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { enterNamespaces } from "../../support/namespaces.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { isolateEnvironment } from "../../support/user-settings.ts";
import { SETUPS, type Setup, startExport } from "../exports.ts";
import { boot, KERNEL, lackOfGuest } from "./guest.ts";
import { judgePjdfstest } from "./pjdfstest.ts";

isolateEnvironment();

const FSX_OPERATIONS = Number(process.env["FSX_OPERATIONS"] ?? 10_000);

const SUITES: Readonly<Record<string, { readonly programs: string; readonly script: string }>> = {
  programs: {
    programs: "bash cp sed git tar",
    script: "/files/programs.sh /mnt/a /mnt/b && su user -c '/files/programs.sh /mnt/a /mnt/b'",
  },
  fsx: { programs: "fsx", script: `fsx -N ${FSX_OPERATIONS} -S 45 -P /tmp /mnt/a/file` },
  pjdfstest: {
    programs: "pjdfstest",
    script: `printf 'nobody:x:65534:65534::/:\\ntests:x:1001:1001::/:\\n' >>/etc/passwd
      printf 'nobody:x:65534:\\ntests:x:1001:\\n' >>/etc/group
      pjdfstest -c /files/pjdfstest.toml -p /mnt/a`,
  },
};

/** @returns whether the suite has passed */
async function runSuite(name: string, setup: Setup): Promise<boolean> {
  const { programs, script } = SUITES[name]!;
  const path = join(scratchDirectory(), "script");
  writeFileSync(path, `#!/bin/sh\n${script}\n`);
  const server = await startExport(setup, "nfsd-ts");
  const guest = boot(server.port, path, { KC_PROGRAMS: programs, KC_FILES: KERNEL, KC_TIMEOUT: "1800" });
  const { code, stdout, stderr } = await guest.ended.finally(server.stop);
  const { hasPassed, report } =
    name === "pjdfstest" ? judgePjdfstest(stdout, setup) : { hasPassed: code === 0, report: stdout };
  console.log(`${name} on ${setup}: ${hasPassed ? "passed" : "FAILED"}\n${report}${stderr}`.trimEnd());
  return hasPassed;
}

const words = process.argv.slice(2);

function chosen<Name extends string>(all: readonly Name[]): readonly Name[] {
  const named = all.filter((name) => words.includes(name));
  return named.length > 0 ? named : all;
}

const known = [...Object.keys(SUITES), ...SETUPS];
const unknown = words.find((word) => !known.includes(word));
if (unknown !== undefined) throw new Error(`unknown argument ${unknown}; choose from ${known.join(", ")}`);
const lack = lackOfGuest() ?? enterNamespaces();
if (lack !== undefined) throw new Error(lack);
for (const name of chosen(Object.keys(SUITES)))
  for (const setup of chosen(SETUPS)) if (!(await runSuite(name, setup))) process.exitCode = 1;

/**
 * `npm run nfs-suites -- fsx|pjdfstest`: runs that suite in the guest, on a directory that the library serves. It
 * takes root, and `cargo install --locked fsx@0.3.2 pjdfstest@0.2.2`.
 */
import { promises } from "node:fs";
import { join } from "node:path";
import { fromPromises, serveNfs } from "../../../src/nfs/index.ts";
import { enterNamespaces } from "../../support/namespaces.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { boot, KERNEL, lackOfGuest } from "./guest.ts";

const SUITES: Readonly<Record<string, string>> = {
  fsx: "fsx -N 10000 -S 45 -P /tmp /mnt/a/file",
  pjdfstest: `printf 'nobody:x:65534:65534::/:\\ntests:x:1001:1001::/:\\n' >>/etc/passwd
    printf 'nobody:x:65534:\\ntests:x:1001:\\n' >>/etc/group
    pjdfstest -c /files/pjdfstest.toml -p /mnt/a`,
};

const [name = ""] = process.argv.slice(2);
const lack = Object.hasOwn(SUITES, name) ? (lackOfGuest() ?? enterNamespaces()) : "say fsx or pjdfstest";
if (lack !== undefined) throw new Error(lack);
const [directory, script] = [scratchDirectory(), join(scratchDirectory(), "script")];
await promises.chmod(directory, 0o755);
await promises.writeFile(script, `#!/bin/sh\n${SUITES[name]}\n`);
const server = await serveNfs(await fromPromises(promises, directory));
const guest = boot(server.port, script, { KC_PROGRAMS: name, KC_FILES: KERNEL, KC_TIMEOUT: "1800" });
guest.process.stdout!.pipe(process.stdout);
guest.process.stderr!.pipe(process.stderr);
process.exitCode = (await guest.ended).code ?? 1;
await server.close();

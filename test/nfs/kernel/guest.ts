import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { ROOT, type RunningProgram, start } from "../../support/child-programs.ts";

export const KERNEL: string = join(ROOT, "test", "nfs", "kernel");

/** For `testThatNeeds`. */
export function lackOfGuest(): string | undefined {
  const cache = join(
    process.env["XDG_CACHE_HOME"] ?? join(homedir(), ".cache"),
    "kernel-client",
    "base.cpio",
  );
  if (existsSync(cache) && spawnSync("qemu-system-x86_64", ["--version"]).status === 0) return undefined;
  return "there is no kernel to boot: apt install qemu-system-x86 cpio; test/nfs/kernel/kernel-client.sh --prepare";
}

/** Runs a script in a guest that has mounted `port` twice; kernel-client.sh says what `env` may have. */
export function boot(port: number, script: string, env: Readonly<Record<string, string>>): RunningProgram {
  return start([join(KERNEL, "kernel-client.sh"), String(port), script], { env });
}

/**
 * rpcbind and rpcinfo of Debian, and ours, in namespaces of the test's own: there each has port 111 and /run/rpcbind.sock to
 * itself.
 */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { connectRpcbind, RPCBIND_SOCKET } from "../../src/oncrpc/index.ts";
import { type Outcome, ROOT, type RunningProgram, run, start } from "./child-programs.ts";
import { eventually, HopelessError } from "./eventually.ts";
import { enterNamespaces } from "./namespaces.ts";
import { lackOf } from "./needs.ts";
import { asUser, lackOfOtherUser } from "./other-user.ts";

export const RPCBIND_TS: string = join(ROOT, "bin", "rpcbind-ts");
const RPCINFO_TS = join(ROOT, "bin", "rpcinfo-ts");
/** Debian has them where only root looks. */
const [RPCBIND, RPCINFO] = ["rpcbind", "rpcinfo"].map((name) =>
  [`/usr/sbin/${name}`, `/sbin/${name}`, `/usr/bin/${name}`].find((path) => existsSync(path)),
);

/** The Debian packages that these tests need and the machine lacks. */
export const MISSING_RPCBIND: readonly string[] =
  RPCBIND === undefined || RPCINFO === undefined ? ["rpcbind"] : [];

/**
 * Runs the calling test file in namespaces of its own, with an empty /run, for rpcbinds to start in.
 * @param missing  the Debian packages that the tests need and the machine lacks
 * @returns why the tests cannot run here; undefined: they can
 */
export function enterRpcbindNamespaces(missing: readonly string[]): string | undefined {
  const lack = lackOf(missing) ?? enterNamespaces();
  if (lack !== undefined) return lack;
  const { status, stderr } = spawnSync("mount", ["-t", "tmpfs", "-o", "mode=755", "tmpfs", "/run"], {
    encoding: "utf8",
  });
  // rpcbind of Debian gives up the superuser's rights, for which there must be other users.
  return status === 0 ? lackOfOtherUser() : `/run cannot be emptied: ${stderr}`;
}

/** Which rpcbind. */
export type RpcbindKind = "debian" | "ours";
export const KINDS: readonly RpcbindKind[] = ["debian", "ours"];

/**
 * Runs a test with an rpcbind on port 111.
 * @param within  the beginning of a command that runs it elsewhere, such as in another network
 */
export async function withRpcbindProgram(
  kind: RpcbindKind,
  flags: readonly string[],
  test: (program: RunningProgram) => Promise<void>,
  within: readonly string[] = [],
): Promise<void> {
  const command = kind === "debian" ? [RPCBIND!, "-f"] : [process.execPath, RPCBIND_TS];
  const program = start([...within, ...command, ...flags]);
  try {
    await eventually(`${kind} rpcbind answers`, async () => {
      if (program.process.exitCode !== null)
        throw new HopelessError(`rpcbind has ended: ${program.stderr()}`);
      if (!existsSync(RPCBIND_SOCKET)) return undefined;
      const rpcbind = await connectRpcbind();
      await rpcbind.getTime().finally(() => rpcbind.close());
      return true;
    });
    await test(program);
  } catch (error) {
    // The same error, since what makes up an assertion is shown with it.
    if (error instanceof Error) error.message += `\n${kind} rpcbind said: ${program.stderr()}`;
    throw error;
  } finally {
    program.process.kill("SIGTERM");
    await program.ended;
  }
}

/** Runs an rpcinfo, as the user who runs the test or, with root's rights, as another one. */
export function rpcinfo(kind: RpcbindKind, args: readonly string[], uid?: number): Promise<Outcome> {
  const command = kind === "debian" ? [RPCINFO!] : [process.execPath, RPCINFO_TS];
  return run(uid === undefined ? [...command, ...args] : asUser(uid, [...command, ...args]));
}

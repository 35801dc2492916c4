/** The `nfsd-ts` program, which serves a directory with `serveDirectory` from `src/nfs`. Start reading at `runNfsd`. */
import { realpath } from "node:fs/promises";
import { isIP } from "node:net";
import { hostname } from "node:os";
import { resolve } from "node:path";
import { Command, CommanderError, InvalidArgumentError, Option } from "commander";
import { isLoopbackHost } from "../../base/loopback-host.ts";
import { shellCommand } from "../../base/shell-command.ts";
import { describeSystemError, errnoOf } from "../../base/system-error.ts";
import { SOFTWARE } from "../../base/version.ts";
import { type DirectoryServerOptions, type NfsServer, serveDirectory } from "../../nfs/index.ts";
import { LOOPBACK, mountCommand, serveOnUsualPort, usualPortOf } from "../../nfs/mount-command.ts";
import { ID_MAX } from "../../nfs/users.ts";
import { formatAddress, type HostPort } from "../../oncrpc/address.ts";
import { integerParser, parseCommandLine } from "../command-line.ts";
import { sayLine } from "../operator-output.ts";
import { onStop } from "../signals.ts";
import { usageText } from "../usage-text.ts";
import { suggestMountPoint, USUAL_MOUNT_POINT } from "./mount-point.ts";
import { Networks } from "./networks.ts";

const NAME = "nfsd-ts";
const FIRST_UNPRIVILEGED_PORT = 1024;

const Exit = { STOPPED: 0, FAILED: 1, USAGE: 2, CANNOT_LISTEN: 3 } as const;
type Exit = (typeof Exit)[keyof typeof Exit];

interface Flags {
  readonly writable?: true;
  readonly host: string;
  readonly port?: number;
  readonly allow?: Networks;
  readonly localLocks?: true;
  readonly insecure?: true;
  readonly squash?: "none" | "root" | "all";
  readonly anonymous?: { readonly uid: number; readonly gid: number };
  readonly sync: boolean;
}

const HELP = `
Loopback connections from root, which includes the kernel's NFS client, and from the user that runs the server are always
accepted. Traffic is not encrypted, and an accepted client can claim to be any user. Without --squash, root acts as the
anonymous user on the connections that only --allow accepts.

Examples:
  nfsd-ts dist
  nfsd-ts /srv/share --writable --host 10.0.0.1 --allow 10.0.0.7

Exit codes:
  0  stopped by SIGTERM, SIGINT, SIGQUIT or SIGHUP
  1  the directory cannot be served
  2  usage error
  3  cannot listen`;

function buildProgram(): Command {
  const squash = new Option(
    "--squash <users>",
    "callers that act as the anonymous user (default: root of the clients in --allow)",
  );
  return new Command(NAME)
    .description("Serves a directory over NFS version 3, and prints the command that mounts it.")
    .version(SOFTWARE, "-V, --version", "print the version")
    .helpOption("-h, --help", "print this help")
    .argument("<directory>", "the directory to serve")
    .option("-w, --writable", "accept changes (default: read-only)")
    .option("--host <address>", "IP address to listen on", parseHost, LOOPBACK)
    .option(
      "--port <number>",
      "TCP port (default: derived from the directory's path)",
      integerParser(0, 65_535),
    )
    .option(
      "--allow <network>",
      "accept this IP address or network, such as 10.0.0.0/24; can be repeated",
      addNetwork,
    )
    .option("--insecure", "with --allow, also accept source ports from 1024, which any user can use")
    .option(
      "--local-locks",
      "let several machines write, although their file locks do not exclude each other",
    )
    .addOption(squash.choices(["none", "root", "all"]))
    .option("--anonymous <uid:gid>", "the anonymous user (default: this user, or nobody for root)", parseUser)
    .option("--no-sync", "do not sync changes to disk; a power failure can then lose them")
    .addHelpText("after", HELP)
    .allowExcessArguments(false)
    .configureOutput({ outputError: () => {} })
    .exitOverride()
    .action((directory: string, flags: Flags, command: Command) => {
      const problem = conflictIn(flags);
      return problem === undefined ? serve(directory, flags) : command.error(problem);
    });
}

function parseHost(text: string): string {
  if (text === "localhost") return LOOPBACK;
  if (isIP(text) === 0) throw new InvalidArgumentError("It must be an IP address, such as 10.0.0.1 or ::.");
  return text;
}

function addNetwork(text: string, networks: Networks = new Networks()): Networks {
  return networks.add(text);
}

function parseUser(text: string): Flags["anonymous"] {
  const [uid = Number.NaN, gid = Number.NaN] = /^(\d+):(\d+)$/.exec(text)?.slice(1).map(Number) ?? [];
  if (uid <= ID_MAX && gid <= ID_MAX) return { uid, gid };
  throw new InvalidArgumentError("It must be a numeric user id and group id, such as 1000:1000.");
}

function conflictIn({
  writable,
  host,
  allow,
  localLocks,
  insecure,
  squash,
  anonymous,
}: Flags): string | undefined {
  if (allow === undefined && !isLoopbackHost(host))
    return `--host ${host} requires --allow, which decides who may connect`;
  if (allow === undefined && insecure) return "--insecure requires --allow";
  if (writable && allow?.hasSeveralMachines && !isLoopbackHost(host) && !localLocks)
    return "file locks would not exclude the other machines in --allow; allow one address, or accept that with --local-locks";
  if (anonymous !== undefined && (squash === "none" || (squash === undefined && allow === undefined)))
    return "--anonymous requires --squash root or --squash all";
  return undefined;
}

/** Runs a server until it is told to stop; sets the exit code of the process. */
export async function runNfsd(argv: readonly string[]): Promise<void> {
  // Keep serving if the reader of the output exits, as `nfsd-ts dist | head -1` does.
  for (const stream of [process.stdout, process.stderr]) stream.on("error", () => {});
  try {
    await parseCommandLine(buildProgram(), argv.slice(2), ["allow"]);
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    exitWith(Exit.USAGE, usageText(error, NAME));
  }
}

async function serve(directory: string, flags: Flags): Promise<void> {
  const { host, allow, localLocks, squash, anonymous, sync } = flags;
  const readOnly = flags.writable !== true;
  const admit = allow && ((client: HostPort): boolean => admits(allow, flags.insecure === true, client));
  const onError = (error: unknown): void => say(describeSystemError(error));
  const options: DirectoryServerOptions = {
    host,
    admit,
    localLocks,
    squash,
    anonymous,
    readOnly,
    sync,
    onError,
  };
  // The port must not depend on the target of a symbolic link, which a deployment changes.
  const name = resolve(directory);
  let server: NfsServer;
  let mountPoint: string;
  try {
    const path = await realpath(directory);
    mountPoint = await suggestMountPoint([name, path]);
    server = await serveOnUsualPort(name, flags.port, (port) => serveDirectory(path, { ...options, port }));
    say(
      `serving ${path} (${readOnly ? "read-only" : "writable"}) on ${formatAddress(server.host, server.port)}`,
    );
  } catch (error) {
    if (errnoOf(error) === "LISTEN_FAILED") exitWith(Exit.CANNOT_LISTEN, (error as Error).message);
    exitWith(Exit.FAILED, `cannot serve ${directory}: ${describeSystemError(error)}`);
  }
  if (flags.port === undefined && server.port !== usualPortOf(name))
    say(
      `port ${usualPortOf(name)} is in use, so mounts will not survive a restart; choose a port with --port`,
    );
  if (!readOnly && allow !== undefined)
    say("file locks apply only within one mount, so they do not exclude programs on other machines");
  onStop(async (signal) => {
    // A second signal does not wait for the calls in progress.
    onStop(() => process.exit(Exit.STOPPED));
    await server.close();
    exitWith(Exit.STOPPED, `stopped on ${signal}`);
  });
  if (mountPoint !== USUAL_MOUNT_POINT)
    say(`a mount on ${USUAL_MOUNT_POINT} would hide the export, so create the directory ${mountPoint}`);
  say(`to mount it on ${mountPoint}, run this command as root:`);
  const address = {
    host: ["0.0.0.0", "::"].includes(server.host) ? hostname() : server.host,
    port: server.port,
  };
  console.log(shellCommand(mountCommand(address, mountPoint, { cacheLookups: true, readOnly })));
}

function admits(networks: Networks, isInsecure: boolean, { host, port }: HostPort): boolean {
  const isListed = networks.has(host);
  if (isListed && (isInsecure || port < FIRST_UNPRIVILEGED_PORT)) return true;
  // A local client may still be accepted because of its user.
  if (!isLoopbackHost(host)) {
    const advice = isListed ? "its port is not below 1024; see --insecure" : "its address is not in --allow";
    say(`refused ${formatAddress(host, port)}: ${advice}`);
  }
  return false;
}

function say(text: string): void {
  sayLine(`${NAME}: ${text}`);
}

function exitWith(code: Exit, text: string): never {
  say(text);
  process.exit(code);
}

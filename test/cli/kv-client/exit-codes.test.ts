/** Exit code 0 means that the whole job was done, for every command and however its surroundings fail. */

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { Command } from "commander";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Output, processIo } from "../../../src/cli/kv-client/command-io.ts";
import { buildProgram } from "../../../src/cli/kv-client/program.ts";
import { withEnvironment } from "../../support/environment.ts";
import { FakeCluster } from "../../support/fake-kv-server.ts";
import { type LocalServer, withLocalServer } from "../../support/local-server.ts";
import { runKvClient, type Servers } from "../../support/run-kv-client.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

interface Row {
  /** DIR stands for a scratch directory, and LEASE for the ID of a lease. */
  readonly line: string;
  readonly stdin?: string;
  /** The exit code when nothing is broken. Defaults to 0. */
  readonly code?: number;
  /** `none`: the command prints no result. `required`: a closed pipe fails it. `optional`: no output error does. */
  readonly output?: "none" | "required" | "optional";
  /** The command runs until it is interrupted or, for `reader`, until the pipe is closed. */
  readonly until?: "interrupt" | "reader";
  /** `none`: the command succeeds without a server. `three`: it needs several members. */
  readonly servers?: "none" | "three";
  /** A key that must exist if the command exits with 0. */
  readonly creates?: string;
}

/** The rows run in order, on one store. */
const ROWS: readonly Row[] = [
  { line: "put a 1", creates: "a" },
  { line: "put a 2 --if-absent", code: 1, output: "none" },
  { line: "put web 1 --ttl=1h -- false", code: 1, output: "none" },
  { line: "get a" },
  { line: "get a missing", code: 1 },
  { line: "incr n", creates: "n" },
  { line: "range" },
  { line: "ls" },
  { line: "count" },
  { line: "du" },
  { line: "ttl a" },
  { line: "history a" },
  { line: "history missing -o json", code: 1 },
  { line: "log" },
  { line: "log a --patch -o json" },
  { line: "diff a" },
  { line: "edit edited", creates: "edited" },
  { line: "cp a copy", creates: "copy" },
  { line: "mv copy moved", creates: "moved" },
  { line: "del moved" },
  { line: "del --prefix edited" },
  { line: "rollback n --to 1" },
  { line: "txn", stdin: "put t 1", creates: "t" },
  { line: "shell", stdin: "put first 1\nrange\nput last 1", creates: "last" },
  { line: "shell", stdin: "get a\nget missing", code: 1 },
  { line: "export", output: "required" },
  { line: "import", stdin: '{"key":"imported","value":"1"}', creates: "imported" },
  { line: "watch a --with-state", until: "reader" },
  { line: "watch a --from=1 -- false", code: 1, output: "none" },
  { line: "put app/port 80", creates: "app/port" },
  { line: "run --env app/ -- true", output: "none" },
  { line: "run --env app/ --restart -- false", code: 1, output: "none" },
  { line: "run --env missing/ -- true", code: 1, output: "none" },
  { line: "elect office me --ttl=1h", until: "interrupt", output: "required" },
  // This also shows that elect has released its lock.
  { line: "lock office --wait=0 -- true", output: "none" },
  { line: "observe office", until: "reader" },
  { line: "lease grant 1h", output: "required" },
  { line: "lease renew LEASE", output: "none" },
  { line: "lease list" },
  { line: "lease keys LEASE --output=json" },
  { line: "lease revoke LEASE" },
  { line: "mount DIR/mount", until: "interrupt", output: "optional" },
  { line: "status" },
  { line: "status --watch", until: "reader", servers: "none" },
  { line: "clients" },
  { line: "member list" },
  { line: "member add s4:1 --learner", servers: "three" },
  { line: "member promote 4", servers: "three" },
  { line: "member update 4 s5:1", servers: "three" },
  { line: "member remove 4", servers: "three" },
  { line: "move-leader 2", servers: "three" },
  { line: "snapshot save -", output: "required" },
  { line: "snapshot save DIR/backup" },
  { line: "snapshot backup DIR/backups --keep=1" },
  { line: "snapshot status DIR/backup", servers: "none" },
  { line: "compact 2" },
  { line: "settings quota=1GiB" },
  { line: "bench put --total=2 --clients=1" },
  { line: "cert ca --certs=DIR/certs", servers: "none" },
  { line: "cert server localhost --certs=DIR/certs", servers: "none" },
  { line: "cert client ann --certs=DIR/certs", servers: "none" },
  { line: "cert client bob --p12 --certs=DIR/certs", servers: "none", output: "required" },
  { line: "cert show --certs=DIR/certs", servers: "none" },
  { line: "relay --listen=unix:DIR/relay --certs=DIR/certs/ann", servers: "none", until: "interrupt" },
  { line: "whoami" },
  { line: "access list" },
  { line: "access uri-users" },
  { line: "access test user:ann read a" },
  // A client without a certificate cannot change permissions.
  { line: "access grant user:ann admin", code: 3, output: "none" },
  { line: "access deny user:bob read a", code: 3, output: "none" },
  { line: "access revoke user:bob read a", code: 1, output: "none" },
  { line: "cert revoke 0123456789abcdef --serial", code: 3, output: "none" },
  { line: "context set prod", servers: "none" },
  { line: "context use prod", servers: "none" },
  { line: "context list", servers: "none" },
  { line: "context remove prod", servers: "none" },
  { line: "completion bash", servers: "none" },
  { line: "__complete kv_client", servers: "none" },
  { line: "version", servers: "none" },
  { line: "--help", servers: "none" },
  { line: "nonsense", code: 2, output: "none", servers: "none" },
];

interface Situation {
  /** The error code with which each write to the stream fails. */
  readonly stdout?: string;
  readonly stderr?: string;
  readonly isServerDown?: boolean;
  /** Returns the expected exit code where it differs from the row's own. */
  readonly code?: (row: Row) => number | undefined;
}

const SITUATIONS: Readonly<Record<string, Situation>> = {
  "nothing broken": {},
  "closed stdout": { stdout: "EPIPE", code: ({ output }) => (output === "required" ? 74 : undefined) },
  "reset stdout": { stdout: "ECONNRESET", code: ({ output }) => (output === "required" ? 74 : undefined) },
  "closed stderr": { stderr: "EPIPE" },
  "a full disk": {
    stdout: "ENOSPC",
    stderr: "ENOSPC",
    code: ({ output }) => (output === "none" || output === "optional" ? undefined : 74),
  },
  "no server": {
    isServerDown: true,
    stderr: "EPIPE",
    code: ({ servers }) => (servers === "none" ? undefined : 3),
  },
};

function stream(errorCode: string | undefined, onWrite: (text: string) => void): Output {
  return {
    isTerminal: false,
    async write(data) {
      onWrite(String(data));
      if (errorCode !== undefined) throw Object.assign(new Error(errorCode), { code: errorCode });
    },
  };
}

async function runRow(row: Row, args: readonly string[], servers: Servers, situation: Situation) {
  const needsInterrupt =
    row.until === "interrupt" || (row.until === "reader" && situation.stdout === undefined);
  let onResult = (): void => {};
  const interrupt = new Promise<void>((resolve) => {
    if (needsInterrupt) onResult = resolve;
  });
  const messages: string[] = [];
  const timeout = `--timeout=${situation.isServerDown ? "20ms" : "60s"}`;
  // Without a PATH, mount finds no mount(8) and only serves.
  const { exitCode } = await withEnvironment(args[0] === "mount" ? { PATH: "" } : {}, () =>
    runKvClient(servers, [timeout, ...args], {
      stdin: row.stdin ?? "",
      stdout: stream(situation.stdout, onResult),
      stderr: stream(situation.stderr, (text) => messages.push(text)),
      interrupt,
    }),
  );
  return { exitCode, stderr: messages.join("") };
}

async function mismatches(server: LocalServer, directory: string, situation: Situation): Promise<string[]> {
  const three = new FakeCluster(3);
  for (const member of three.servers) member.isDown = situation.isServerDown === true;
  const lease = await server.kv.leases.grant(3_600_000, { keepAlive: false });
  mkdirSync(join(directory, "mount"));
  await runKvClient(server, ["snapshot", "save", join(directory, "backup")]);
  const found: string[] = [];
  for (const row of ROWS) {
    const args = row.line.split(" ").map((word) => word.replace("LEASE", lease.id).replace("DIR", directory));
    const servers = situation.isServerDown || row.servers === "three" ? three : server;
    const { exitCode, stderr } = await runRow(row, args, servers, situation);
    const expected = situation.code?.(row) ?? row.code ?? 0;
    if (exitCode !== expected)
      found.push(`${row.line}: exit code ${exitCode}, expected ${expected}: ${stderr}`);
    if (exitCode === 0 && row.creates !== undefined && !(await server.kv.get(row.creates)))
      found.push(`${row.line}: did not create ${row.creates}`);
  }
  return found;
}

for (const [name, situation] of Object.entries(SITUATIONS))
  test(`every command has the right exit code with ${name}`, () =>
    withLocalServer(async (server) => {
      const directory = scratchDirectory();
      const variables = { SUNDIAL_CONFIG: join(directory, "config.json"), VISUAL: "echo text >" };
      assert.equal(await withEnvironment(variables, () => mismatches(server, directory, situation)), []);
    }));

function commandNames({ commands }: Command): string[] {
  return commands.flatMap((command) =>
    command.commands.length === 0
      ? command.name()
      : commandNames(command).map((name) => `${command.name()} ${name}`),
  );
}

test("the table of exit codes has a row for every command", () => {
  const names = commandNames(buildProgram({ io: processIo() }));
  assert.equal(
    names.filter((name) => !ROWS.some(({ line }) => `${line} `.startsWith(`${name} `))),
    [],
  );
});

test("a command that is interrupted before it has done its job exits with 130", () =>
  withLocalServer(async (server) => {
    await server.kv.lock("held");
    for (const line of ["lock held -- true", "elect held me -- true", "observe held --once"])
      assert.is(
        (await runKvClient(server, line.split(" "), { interrupt: Promise.resolve() })).exitCode,
        130,
        line,
      );
  }));

test.run();

/**
 * Each wrong flag of kv_server: one line that says what is wrong and what can be given, and exit code 2. Nothing is
 * made on the disk, and nothing listens.
 */
import { execFileSync } from "node:child_process";
import { mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_SERVER, type Outcome, run } from "../../support/child-programs.ts";
import { overriding } from "../../support/real-server.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const EXIT_USAGE = 2;
const HELP = "(see kv_server --help)";

/** Runs kv_server with flags that it must refuse, in an empty directory that must stay so. */
async function refused(flags: readonly string[]): Promise<string> {
  const cwd = mkdtempSync(join(tmpdir(), "sundial-"));
  try {
    const outcome = await kvServer(flags, cwd);
    assert.is(outcome.code, EXIT_USAGE, outcome.stderr);
    assert.is(outcome.stdout, "");
    assert.match(outcome.stderr, /^kv_server: .*\n$/, "it is not one line");
    assert.equal(readdirSync(cwd), []);
    return outcome.stderr.slice("kv_server: ".length).trimEnd();
  } finally {
    rmSync(cwd, { recursive: true });
  }
}

function kvServer(flags: readonly string[], cwd: string): Promise<Outcome> {
  return run([process.execPath, KV_SERVER, ...overriding(flags)], { cwd });
}

const VALID = ["--id=1", "--port=9001"];
const ID_RANGE = "It must be a whole number from 1 to 999999999.";
const PORT_RANGE = "It must be a whole number from 1 to 65535.";

/** The mistake, the flags, and the part of the error message that identifies the mistake. */
const REFUSALS: readonly (readonly [string, readonly string[], string | RegExp])[] = [
  ["no --id", ["--port=9001"], `required option '--id <number>' not specified ${HELP}`],
  ["no --port", ["--id=1"], `required option '--port <number>' not specified ${HELP}`],
  [
    "a cluster to join and a store to begin with",
    [...VALID, "--join=localhost:9002", "--restore=/dev/null"],
    "--join and --restore cannot be used together: a joining server receives its data from the cluster",
  ],
  [
    "a directory to restore",
    [...VALID, "--restore=/"],
    "--restore=/ is a directory, but not a data directory; give the path of the backup file",
  ],
  ["id 0", ["--id=0", "--port=9001"], `option '--id <number>' argument '0' is invalid. ${ID_RANGE} ${HELP}`],
  [
    "a negative id",
    ["--id=-1", "--port=9001"],
    `option '--id <number>' argument '-1' is invalid. ${ID_RANGE} ${HELP}`,
  ],
  [
    "a fractional id",
    ["--id=1.5", "--port=9001"],
    `option '--id <number>' argument '1.5' is invalid. ${ID_RANGE} ${HELP}`,
  ],
  [
    "port 0",
    ["--id=1", "--port=0"],
    `option '--port <number>' argument '0' is invalid. ${PORT_RANGE} ${HELP}`,
  ],
  [
    "port 65536",
    ["--id=1", "--port=65536"],
    `option '--port <number>' argument '65536' is invalid. ${PORT_RANGE} ${HELP}`,
  ],
  [
    "a port that is no number",
    ["--id=1", "--port=abc"],
    `option '--port <number>' argument 'abc' is invalid. ${PORT_RANGE} ${HELP}`,
  ],
  ["an unknown flag", [...VALID, "--colour=red"], `unknown option '--colour=red' ${HELP}`],
  [
    "a flag that is spelt wrong",
    [...VALID, "--peer", "localhost:9002"],
    `unknown option '--peer' (Did you mean --peers?) ${HELP}`,
  ],
  [
    "an argument that is no flag",
    [...VALID, "9002"],
    `too many arguments. Expected 0 arguments but got 1: 9002. ${HELP}`,
  ],
  ["a peer without a port", [...VALID, "--peers=localhost"], '--peers=localhost: address "localhost":'],
  ["a peer without a host", [...VALID, "--peers=:9002"], '--peers=:9002: address ":9002":'],
  ["a peer with port 0", [...VALID, "--peers=db:0"], '--peers=db:0: address "db:0":'],
  ["a peer with port 65536", [...VALID, "--peers=db:65536"], '--peers=db:65536: address "db:65536":'],
  ["an empty peer", [...VALID, "--peers=db:1,,db:2"], '--peers=db:1,,db:2: address "":'],
  ["a peer named twice", [...VALID, "--peers=db:1,db:1"], "--peers=db:1,db:1: db:1 is listed twice"],
  [
    "an id given to two peers",
    [...VALID, "--peers=2@db:1,2@db:2"],
    "--peers=2@db:1,2@db:2: id 2 is listed twice",
  ],
  ["ids for some peers only", [...VALID, "--peers=2@db:1,db:2"], /^--peers=2@db:1,db:2: .* id /],
  [
    "a peer's id that is no number",
    [...VALID, "--peers=b@db:1"],
    `--peers=b@db:1: "b" is not a server id (1, 2, 3, …)`,
  ],
  ["a peer's id 0", [...VALID, "--peers=0@db:1"], `--peers=0@db:1: "0" is not a server id (1, 2, 3, …)`],
  ["an IPv6 peer without brackets", [...VALID, "--peers=::1:9002"], '--peers=::1:9002: address "::1:9002":'],
  [
    "its own address with the id of another server",
    [...VALID, "--peers=2@localhost:9001,3@localhost:9002"],
    /^--peers .*2@localhost:9001.*1@localhost:9001/,
  ],
  [
    "its own id at the address of another server",
    [...VALID, "--peers=1@localhost:9002"],
    /^--peers .*1@localhost:9002.*1@localhost:9001/,
  ],
  ["no peers, as of an empty variable", [...VALID, "--peers="], /^--peers is empty/],
  [
    "an automatic id, and nobody to ask",
    ["--id=auto", "--port=9001", "--peers=localhost:9001", "--data-dir=none"],
    /^--id=auto .*--peers.*--id=1/,
  ],
  [
    "peers with spaces between them",
    [...VALID, "--peers=db1:1 db2:1"],
    '--peers=db1:1 db2:1: address "db1:1 db2:1":',
  ],
  [
    "a flag that is spelt wrong in the place of one that is needed",
    ["--id=1", "--prot=9001"],
    `unknown option '--prot=9001' (Did you mean --port?) ${HELP}`,
  ],
  [
    "an election time-out below two heartbeats",
    [...VALID, "--election-timeout-ms=199"],
    /^--election-timeout-ms=199 .*--heartbeat-ms=100$/,
  ],
  [
    "a heartbeat above half the election time-out",
    [...VALID, "--heartbeat-ms=501"],
    /^--election-timeout-ms=1000 .*--heartbeat-ms=501$/,
  ],
  ["a host that others can reach", [...VALID, "--host=192.0.2.1"], /^--host=192.0.2.1 .*--certs.*--insecure/],
  [
    "all addresses of the machine, without a word on how it is protected",
    [...VALID, "--host=0.0.0.0"],
    /^--host=0.0.0.0 .*--certs.*--insecure.*--advertise/,
  ],
  [
    "all addresses of the machine",
    [...VALID, "--host=0.0.0.0", "--insecure"],
    /^--host=0.0.0.0 [^-]*--advertise/,
  ],
  ["all IPv6 addresses of the machine", [...VALID, "--host=::", "--insecure"], /^--host=:: [^-]*--advertise/],
  ["an address to advertise without a port", [...VALID, "--advertise=db"], '--advertise: address "db":'],
  ["an address to advertise with port 0", [...VALID, "--advertise=db:0"], '--advertise: address "db:0":'],
  [
    "values larger than the protocol has",
    [...VALID, "--max-value-bytes=1048577"],
    `option '--max-value-bytes <number>' argument '1048577' is invalid. It must be a whole number from 1 to 1048576. ${HELP}`,
  ],
  [
    "no connections",
    [...VALID, "--max-connections=0"],
    `option '--max-connections <number>' argument '0' is invalid. It must be a whole number from 1 to 65535. ${HELP}`,
  ],
  ["an empty data directory", [...VALID, "--data-dir="], "--data-dir is empty"],
];

for (const [what, flags, message] of REFUSALS) {
  test(`refused: ${what}`, async () => {
    assert.match(await refused(flags), message);
  });
}

test("refused: a data directory that is a file, lies below one, or is a link to nothing", async () => {
  const directory = mkdtempSync(join(tmpdir(), "sundial-"));
  const file = join(directory, "file");
  writeFileSync(file, "mine");
  assert.is(
    await refused([...VALID, `--data-dir=${file}`]),
    `--data-dir=${file} is not a directory; choose another path`,
  );
  assert.is(
    await refused([...VALID, `--data-dir=${file}/data`]),
    `--data-dir=${file}/data has a path component that is not a directory; choose another path`,
  );
  const link = join(directory, "link");
  symlinkSync("nowhere", link);
  assert.is(
    await refused([...VALID, `--data-dir=${link}`]),
    `--data-dir=${link} is not a directory; choose another path`,
  );
  rmSync(directory, { recursive: true });
});

test("refused: a data directory in a file system that takes none", async () => {
  assert.is(
    await refused([...VALID, "--data-dir=/proc/sundial"]),
    "--data-dir=/proc/sundial cannot be created, because the file system does not allow new directories; choose another path",
  );
});

test("refused: a data directory with a path too long for its lock", async () => {
  const directory = `/tmp/${"long/".repeat(19)}`;
  assert.is(
    await refused([...VALID, `--data-dir=${directory}`]),
    `--data-dir=${directory} is too long: the limit is 93 bytes, because it contains a Unix socket; use a shorter or a relative path`,
  );
});

test("a later --data-dir or --port overrides that of a unit or an image, but another repeated flag is refused", async () => {
  const start = (...flags: string[]) =>
    run([process.execPath, KV_SERVER, "--id=1", ...flags], { cwd: tmpdir() });
  const directory = `/tmp/${"long/".repeat(19)}`;
  const overridden = await start("--data-dir=first", "--port=1", "--port=9001", `--data-dir=${directory}`);
  assert.match(overridden.stderr, `--data-dir=${directory} is too long`);
  const repeated = await start("--port=9001", "--id=2");
  assert.is(repeated.code, 2);
  assert.match(repeated.stderr, "--id takes one value, but is given twice");
});

test("--help names every flag and exit code; --version says which program this is; both end well", async () => {
  const help = await kvServer(["--help"], tmpdir());
  assert.is(help.code, 0);
  assert.is(help.stderr, "");
  const flags = [
    "id",
    "port",
    "peers",
    "host",
    "advertise",
    "data-dir",
    "heartbeat-ms",
    "election-timeout-ms",
  ];
  for (const flag of [
    ...flags,
    "request-timeout-ms",
    "max-connections",
    "max-value-bytes",
    "log-retain-mib",
    "disk-reserve-mib",
    "audit",
    "certs",
    "insecure",
    "rpcbind",
  ]) {
    assert.match(help.stdout, new RegExp(`^  --${flag}\\b`, "m"));
  }
  for (const code of [0, 1, 2, 3, 4, 5, 6, 7, 8]) assert.match(help.stdout, new RegExp(`\\b${code} `));
  const version = await kvServer(["--version"], tmpdir());
  assert.is(version.code, 0);
  assert.match(version.stdout, /^sundial \d+\.\d+\.\d+\n$/);
});

test("--restore rejects a pipe", async () => {
  const pipe = join(scratchDirectory(), "backup");
  execFileSync("mkfifo", [pipe]);
  assert.match(await refused([...VALID, `--restore=${pipe}`]), /^--restore=.* is a pipe/);
});

test.run();

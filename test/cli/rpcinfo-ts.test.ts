import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { runRpcinfo } from "../../src/cli/rpcinfo-ts/program.ts";
import { RpcbindClient, RpcServer, type RpcService } from "../../src/oncrpc/index.ts";
import { ECHO_PROG, ECHO_VERS, echoService } from "../support/echo-service.ts";
import { freePorts } from "../support/free-ports.ts";
import { type TestRpcbind, withRpcbind } from "../support/rpcbind-server.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";

interface Result {
  readonly status: number;
  readonly output: string;
  readonly error: string;
}

async function rpcinfo(...args: readonly string[]): Promise<Result> {
  let output = "";
  let error = "";
  const status = await runRpcinfo(args, {
    writeOutput: (text) => {
      output += text;
    },
    writeError: (text) => {
      error += text;
    },
  });
  return { status, output, error };
}

/** An rpcbind with ECHO in versions 3 and 5, over TCP and a Unix-domain socket. */
function withEcho(
  run: (ask: typeof rpcinfo, echoPort: number, rpcbind: TestRpcbind) => Promise<void>,
  services: RpcService[] = [echoService(), { ...echoService(), vers: 5 }],
): Promise<void> {
  return withRpcbind({}, async (rpcbind) => {
    const path = join(scratchDirectory(), "echo.sock");
    const server = new RpcServer({ services });
    const { port } = await server.listen();
    await server.listenUnix(path);
    const client = new RpcbindClient(rpcbind.overUnix());
    const program = { prog: ECHO_PROG, vers: ECHO_VERS };
    await client.set({ ...program, netid: "tcp", address: `127.0.0.1.${port >> 8}.${port & 255}` });
    await client.set({ ...program, netid: "local", address: path });
    const place = ["--port", String(rpcbind.port), "--socket", rpcbind.socketPath];
    try {
      await run((...args) => rpcinfo(...place, ...args), port, rpcbind);
    } finally {
      await server.close();
    }
  });
}

const ready = (...versions: number[]): Result => ({
  status: 0,
  output: versions.map((vers) => `program ${ECHO_PROG} version ${vers} ready and waiting\n`).join(""),
  error: "",
});
const PROG = String(ECHO_PROG);

test("rpcinfo -T transport host prog [vers]: where the rpcbind of the host says that it is", () =>
  withEcho(async (ask) => {
    assert.equal(await ask("-T", "tcp", "127.0.0.1", PROG, "3"), ready(3));
    assert.equal(await ask("-T", "tcp", "localhost", PROG), {
      status: 1,
      output: `${ready(3).output}program ${ECHO_PROG} version 4 is not available\n${ready(5).output}`,
      error: `rpcinfo-ts: version mismatch: the program supports versions 3 to 5\n`,
    });
    assert.equal(await ask("-T", "local", "anything", PROG, "5"), ready(5));
    assert.equal(await ask("-T", "tcp", "127.0.0.1", "0x20000e40", "3"), ready(3));
    assert.equal(await ask("-T", "tcp", "127.0.0.1", "300000"), {
      status: 1,
      output: "",
      error: "rpcinfo-ts: program 300000 is not registered on 127.0.0.1 for tcp\n",
    });
    assert.equal(await ask("-T", "tcp6", "::1", PROG, "3"), {
      status: 1,
      output: "",
      error: `rpcinfo-ts: program ${ECHO_PROG} version 3 is not registered on ::1 for tcp6\n`,
    });
  }));

test("rpcinfo -t host prog [vers], with and without a port; rpcinfo -a address", () =>
  withEcho(async (ask, port) => {
    assert.equal(await ask("-t", "127.0.0.1", PROG, "3"), ready(3));
    assert.equal(await ask("-t", "-n", String(port), "127.0.0.1", PROG, "5"), ready(5));
    assert.equal(await ask("-a", `127.0.0.1.${port >> 8}.${port & 255}`, "-T", "tcp", PROG, "3"), ready(3));
    const [free] = await freePorts(1);
    assert.equal(await ask("-t", "-n", String(free), "127.0.0.1", PROG, "3"), {
      status: 1,
      output: "",
      error: `rpcinfo-ts: program ${PROG} version 3: cannot connect to 127.0.0.1:${free}: connection refused (ECONNREFUSED)\n`,
    });
    assert.equal(await ask("-t", "-n", String(free), "127.0.0.1", PROG), {
      status: 1,
      output: "",
      error: `rpcinfo-ts: program ${PROG}: cannot connect to 127.0.0.1:${free}: connection refused (ECONNREFUSED)\n`,
    });
  }));

test("a program that says it has every version is not asked about each", () => {
  const allVersions = [0, 0xffff_ffff].map((vers) => ({ ...echoService(), vers }));
  return withEcho(async (ask) => {
    const { status, output, error } = await ask("-t", "127.0.0.1", PROG);
    assert.equal([status, output], [1, ""]);
    assert.is(error, `rpcinfo-ts: program ${PROG} reports versions 0 to 4294967295: specify a version\n`);
  }, allVersions);
});

test("rpcinfo, -p, -s, -m and -l, of this machine and of a host", () =>
  withEcho(async (ask, port) => {
    for (const host of [[], ["127.0.0.1"], ["localhost"]]) {
      const list = await ask(...host);
      assert.equal([list.status, list.error], [0, ""]);
      assert.match(
        list.output,
        new RegExp(`^ 536874560    3    tcp       127.0.0.1.${port >> 8}.${port & 255} +- `, "m"),
      );
      assert.match((await ask("-p", ...host)).output, new RegExp(`^ 536874560    3   tcp +${port}$`, "m"));
      assert.match((await ask("-s", ...host)).output, /^ 536874560 {2}3 {9}local,tcp /m);
      assert.match((await ask("-m", ...host)).output, /^RPCBIND \(version 4\) statistics$/m);
    }
    assert.match(
      (await ask("-l", "127.0.0.1", PROG, "3")).output,
      /^ 536874560 {2}3 {4}inet\/tcp\/cots_ord /m,
    );
    assert.match(
      (await ask("-l", "-T", "local", "-", PROG, "3")).output,
      /loopback\/-\/cots_ord .*echo\.sock/,
    );
    assert.is((await ask("-l", "127.0.0.1", PROG, "4")).output, "No remote programs registered.\n");
    assert.match((await ask("-T", "tcp6", "::1")).output, /^ 536874560/m);
  }));

test("rpcinfo -d prog vers: on one transport, and on all", () =>
  withEcho(async (ask, _port, { overUnix }) => {
    const left = async (): Promise<string[]> =>
      (await new RpcbindClient(overUnix()).dump())
        .filter(({ prog }) => prog === ECHO_PROG)
        .map(({ netid }) => netid);
    assert.equal(await ask("-d", "-T", "tcp", PROG, "3"), { status: 0, output: "", error: "" });
    assert.equal(await left(), ["local"]);
    assert.equal(await ask("-d", PROG, "3"), { status: 0, output: "", error: "" });
    assert.equal(await left(), []);
    assert.is((await ask("-d", PROG, "3")).status, 0);
  }));

test("no rpcbind: the line says where it was looked for", async () => {
  const [port] = await freePorts(1);
  const socket = join(scratchDirectory(), "rpcbind.sock");
  const ask = (...args: string[]) => rpcinfo("--port", String(port), "--socket", socket, ...args);
  const refused = `connection refused (ECONNREFUSED)\n`;
  const here = `rpcinfo-ts: no rpcbind on this machine: ${socket}: no such file or directory (ENOENT); localhost:${port}: ${refused}`;
  assert.equal(await ask("-p"), { status: 1, output: "", error: here });
  assert.equal(await ask("-d", PROG, "3"), { status: 1, output: "", error: here });
  const there = await ask("-p", "127.0.0.1");
  assert.equal([there.status, there.output], [1, ""]);
  assert.match(
    there.error,
    new RegExp(`^rpcinfo-ts: .*cannot connect to 127.0.0.1:${port}: connection refused`),
  );
});

const HELP = " (see rpcinfo-ts --help)\n";
const WRONG: readonly (readonly [args: string[], line: string])[] = [
  [["-p", "-s"], "-p and -s cannot be used together"],
  [["-t", "-u", "localhost", "1"], "-t and -u cannot be used together"],
  [["-b", "100000", "2"], "broadcasting is not supported"],
  [["-x"], "unknown option '-x'"],
  [["-p", "a", "b"], "too many arguments: expected a host"],
  [["localhost", "100000"], "choose a transport with -T, -t or -u"],
  [["-t", "localhost"], "missing arguments: expected a host, a program and an optional version"],
  [
    ["-t", "localhost", "1", "2", "3"],
    "too many arguments: expected a host, a program and an optional version",
  ],
  [["-l", "localhost", "100000"], "missing arguments: expected a host, a program and a version"],
  [["-d", "100000"], "missing arguments: expected a program and a version"],
  [["-a", "127.0.0.1.0.111", "100000"], "-a needs -T to specify the transport of the address"],
  [["-T", "xxx", "localhost", "100000"], "unknown transport xxx; use tcp, udp, tcp6, udp6 or local"],
  [["-t", "127.0.0.1", "nosuch"], `"nosuch" is neither a program number nor a name in /etc/rpc`],
  [["-t", "127.0.0.1", "4294967296"], `"4294967296" is neither a program number nor a name in /etc/rpc`],
  [["-t", "127.0.0.1", "1", "x"], `"x" is not a version number`],
  [
    ["-n", "0", "-t", "127.0.0.1", "1"],
    "option '-n <port>' argument '0' is invalid. It must be a whole number from 1 to 65535.",
  ],
];

for (const [args, line] of WRONG) {
  test(`rpcinfo-ts ${args.join(" ")}: exit status 1, as rpcinfo has it, and one line`, async () => {
    assert.equal(await rpcinfo(...args), { status: 1, output: "", error: `rpcinfo-ts: ${line}${HELP}` });
  });
}

test("an address that is none, or none of the transport", async () => {
  const none = await rpcinfo("-a", "127.0.0.1", "-T", "tcp", "1");
  assert.equal([none.status, none.output], [1, ""]);
  assert.match(
    none.error,
    /^rpcinfo-ts: universal address "127\.0\.0\.1": it must be an address and the two bytes/,
  );
  const path = await rpcinfo("-a", "/run/x", "-T", "tcp", "1");
  assert.is(path.error, `rpcinfo-ts: universal address "/run/x" is not valid for transport tcp\n`);
});

test("--help names every form", async () => {
  const { status, output } = await rpcinfo("--help");
  assert.is(status, 0);
  for (const form of [
    "-s [host]",
    "-p [host]",
    "-m [host]",
    "-l [-T transport]",
    "-t|-u [-n port]",
    "-a address",
    "-d [-T transport]",
  ])
    assert.ok(output.includes(`rpcinfo-ts ${form}`), form);
});

test.run();

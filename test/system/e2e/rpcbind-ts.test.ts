// test-limit-ms: 240000
/** rpcbind-ts as a process: who reaches it, what it leaves behind, and how it says that it cannot start. */

import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  AuthStat,
  connectRpcbind,
  RPCBIND_SOCKET,
  RpcbindClient,
  RpcClient,
  RpcDeniedError,
  RpcTimeoutError,
  RpcTransportError,
  RpcUdpClient,
  tcpTransport,
} from "../../../src/oncrpc/index.ts";
import { type Outcome, run, start } from "../../support/child-programs.ts";
import { ECHO, ECHO_PROG } from "../../support/echo-service.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOfClass } from "../../support/failure.ts";
import { freePorts } from "../../support/free-ports.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { asUser, SOMEBODY_ELSE } from "../../support/other-user.ts";
import { enterRpcbindNamespaces, RPCBIND_TS, withRpcbindProgram } from "../../support/rpcbind-programs.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const LACK = enterRpcbindNamespaces([]);
/** An address of this machine that is not a loopback one: who calls it comes from it. */
const OUTSIDE = "192.0.2.1";
const EXIT_USAGE = 2;
const EXIT_CANNOT_LISTEN = 3;
const PROGRAM = { prog: ECHO_PROG, vers: 3, netid: "tcp" };

if (LACK === undefined) {
  spawnSync("ip", ["address", "add", `${OUTSIDE}/24`, "dev", "lo"]);
}

const denied = async (call: Promise<unknown>): Promise<void> => {
  assert.is((await failureOfClass(RpcDeniedError, call)).authStat, AuthStat.AUTH_TOOWEAK);
};

/** Waits for what it says. */
function line(stderr: () => string, pattern: RegExp): Promise<true> {
  return eventually(`it says ${pattern}`, () => (pattern.test(stderr()) ? true : undefined));
}

/** Registers PROGRAM, and lets others see it. */
async function register(address: string = "0.0.0.0.78.33"): Promise<void> {
  const rpcbind = await connectRpcbind();
  assert.is(await rpcbind.set({ ...PROGRAM, address }), true);
  rpcbind.close();
}

async function registered(): Promise<string[]> {
  const rpcbind = await connectRpcbind();
  const all = await rpcbind.dump().finally(() => rpcbind.close());
  return all.filter(({ prog }) => prog === ECHO_PROG).map(({ address, owner }) => `${address} ${owner}`);
}

testThatNeeds(LACK, "by itself it is not there for other machines, over TCP or UDP", () =>
  withRpcbindProgram("ours", [], async () => {
    const rpc = new RpcClient(tcpTransport({ host: OUTSIDE, port: 111 }));
    await failureOfClass(RpcTransportError, rpc.connect());
    rpc.close();
    const udp = new RpcUdpClient({ host: OUTSIDE, port: 111 });
    await failureOfClass(RpcTransportError, new RpcbindClient(udp).getTime());
    udp.close();
  }),
);

testThatNeeds(LACK, "-h address: others find programs; over UDP they get no list, and register nothing", () =>
  withRpcbindProgram("ours", ["-h", OUTSIDE], async () => {
    await register();
    const rpc = new RpcClient(tcpTransport({ host: OUTSIDE, port: 111 }));
    const overTcp = new RpcbindClient(rpc);
    assert.is(await overTcp.getAddr(PROGRAM), `${OUTSIDE}.78.33`);
    assert.ok((await overTcp.dump()).some(({ prog }) => prog === ECHO_PROG));
    await denied(overTcp.unset(PROGRAM));
    rpc.close();

    const udp = new RpcUdpClient({ host: OUTSIDE, port: 111 });
    const overUdp = new RpcbindClient(udp);
    assert.is(await new RpcbindClient(udp, { versions: [2] }).getPort(PROGRAM), 20_001);
    for (const versions of [[2], [3], [4]] as const)
      await denied(new RpcbindClient(udp, { versions }).dump());
    await denied(overUdp.getStat());
    await denied(overUdp.set({ ...PROGRAM, vers: 4, address: "0.0.0.0.78.33" }));
    await denied(overUdp.unset(PROGRAM));
    await denied(overUdp.indirect(ECHO, new Uint8Array(1)));
    await failureOfClass(RpcTimeoutError, overUdp.callIt(ECHO, new Uint8Array(1), { timeoutMs: 100 }));
    udp.close();

    const here = new RpcUdpClient({ host: "127.0.0.1", port: 111 });
    assert.ok((await new RpcbindClient(here).dump()).length > 0);
    here.close();
    assert.equal(await registered(), ["0.0.0.0.78.33 superuser"]);
  }),
);

testThatNeeds(LACK, "everybody on the machine may register; its socket goes when it ends", async () => {
  await withRpcbindProgram("ours", [], async ({ stderr }) => {
    assert.is(statSync(RPCBIND_SOCKET).mode & 0o777, 0o666);
    await line(stderr, /^rpcbind-ts: listening on 127\.0\.0\.1:111, \[::1\]:111, \/run\/rpcbind\.sock$/m);
  });
  assert.not.ok(existsSync(RPCBIND_SOCKET));
});

testThatNeeds(LACK, "-w: registrations outlast a restart, and their owners do", async () => {
  await withRpcbindProgram("ours", ["-w"], () => register());
  const file = statSync("/run/rpcbind/rpcbind.xdr");
  assert.is(file.mode & 0o777, 0o600);
  await withRpcbindProgram("ours", ["-w"], async () => {
    assert.equal(await registered(), ["0.0.0.0.78.33 superuser"]);
  });
  await withRpcbindProgram("ours", [], async () => {
    assert.equal(await registered(), []);
  });
});

testThatNeeds(LACK, "-w with a file that is no list: it starts without, and says so", async () => {
  const path = join(scratchDirectory(), "state.xdr");
  const flags = ["-w", "--state-file", path];
  spawnSync("sh", ["-c", `printf 'not XDR' > ${path}`]);
  await withRpcbindProgram("ours", flags, async ({ stderr }) => {
    assert.equal(await registered(), []);
    await line(
      stderr,
      /^rpcbind-ts: starting without earlier registrations: .* is not a valid state file: /m,
    );
    await register();
  });
  assert.is(readFileSync(path).readUInt32BE(4), ECHO_PROG);
  assert.is(readFileSync(`${path}.unreadable`, "utf8"), "not XDR");
});

testThatNeeds(LACK, "a socket that a killed one left is replaced", async () => {
  const killed = start([process.execPath, RPCBIND_TS]);
  await eventually("it listens", () => (killed.stderr().includes("listening") ? true : undefined));
  killed.process.kill("SIGKILL");
  await killed.ended;
  assert.ok(existsSync(RPCBIND_SOCKET));
  await withRpcbindProgram("ours", [], async () => {
    assert.equal(await registered(), []);
  });
});

testThatNeeds(LACK, "-s: it gives up the superuser's rights, and still knows who calls", () =>
  withRpcbindProgram("ours", ["-s", "--user", "nobody"], async ({ pid }) => {
    const status = readFileSync(`/proc/${pid}/status`, "utf8");
    assert.match(status, /^Uid:\s+65534\s+65534\s+65534\s+65534$/m);
    assert.match(status, /^Groups:\s*$/m);
    await register();
    assert.equal(await registered(), ["0.0.0.0.78.33 superuser"]);
  }),
);

testThatNeeds(LACK, "-w with -s: registrations are saved in a directory that did not exist", async () => {
  const flags = ["-w", "-s", "--user", "nobody", "--state-file", "/run/fresh/state.xdr"];
  await withRpcbindProgram("ours", flags, () => register());
  assert.is(readFileSync("/run/fresh/state.xdr").readUInt32BE(4), ECHO_PROG);
});

const rpcbindTs = (args: readonly string[], uid?: number): Promise<Outcome> => {
  const command = [process.execPath, RPCBIND_TS, ...args];
  return run(uid === undefined ? command : asUser(uid, command));
};

testThatNeeds(LACK, "port 111 takes the superuser: the error says so, and what else there is", async () => {
  const { code, stderr } = await rpcbindTs([], SOMEBODY_ELSE);
  assert.is(code, EXIT_CANNOT_LISTEN);
  assert.is(
    stderr,
    "rpcbind-ts: cannot listen on 127.0.0.1:111: permission denied (EACCES); ports below 1024 are privileged: start it as root, or choose another --port\n",
  );
  const [port] = await freePorts(1);
  const socket = await rpcbindTs(["--port", String(port)], SOMEBODY_ELSE);
  assert.is(socket.code, EXIT_CANNOT_LISTEN);
  assert.is(
    socket.stderr,
    "rpcbind-ts: cannot listen on /run/rpcbind.sock: permission denied (EACCES); choose another --socket, or none with --no-socket\n",
  );
  const { code: setUser, stderr: problem } = await rpcbindTs(
    ["--port", String(port), "--no-socket", "-s"],
    SOMEBODY_ELSE,
  );
  assert.equal(
    [setUser, problem],
    [EXIT_USAGE, "rpcbind-ts: cannot become daemon: only the superuser can\n"],
  );
});

testThatNeeds(LACK, "a machine without IPv6 has an rpcbind all the same", async () => {
  const setIpv6 = (isOn: boolean) =>
    writeFileSync("/proc/sys/net/ipv6/conf/lo/disable_ipv6", isOn ? "0" : "1");
  setIpv6(false);
  try {
    await withRpcbindProgram("ours", [], async ({ stderr }) => {
      await line(stderr, /^rpcbind-ts: listening on 127\.0\.0\.1:111, \/run\/rpcbind\.sock$/m);
      const rpcbind = await connectRpcbind();
      assert.equal([...new Set((await rpcbind.dump()).map(({ netid }) => netid))], ["tcp", "udp", "local"]);
      rpcbind.close();
    });
    const { code, stderr } = await rpcbindTs(["-h", "::1"]);
    assert.is(code, EXIT_CANNOT_LISTEN);
    assert.match(stderr, /^rpcbind-ts: cannot listen on \[::1\]:111: /);
  } finally {
    setIpv6(true);
  }
});

testThatNeeds(LACK, "a second one says that there is one", () =>
  withRpcbindProgram("ours", [], async () => {
    const { code, stderr } = await rpcbindTs([]);
    assert.is(code, EXIT_CANNOT_LISTEN);
    assert.is(
      stderr,
      "rpcbind-ts: cannot listen on 127.0.0.1:111: address already in use (EADDRINUSE); is another rpcbind or port mapper running?\n",
    );
    assert.equal(await registered(), []);
    const [port] = await freePorts(1);
    const elsewhere = await rpcbindTs(["--port", String(port)]);
    assert.is(elsewhere.code, EXIT_CANNOT_LISTEN);
    assert.is(
      elsewhere.stderr,
      "rpcbind-ts: cannot listen on /run/rpcbind.sock: another server listens there; choose another --socket, or none with --no-socket\n",
    );
  }),
);

testThatNeeds(LACK, "-s with a user that there is not is wrong usage, and opens nothing", async () => {
  const { code, stderr } = await rpcbindTs(["-s", "--user", "nosuchuser"]);
  assert.equal(
    [code, stderr],
    [
      EXIT_USAGE,
      "rpcbind-ts: cannot become nosuchuser: there is no such user in /etc/passwd (choose another --user)\n",
    ],
  );
});

testThatNeeds(LACK, "a flag that makes no sense is one line and exit code 2", async () => {
  const { code, stdout, stderr } = await rpcbindTs(["-i"]);
  assert.equal([code, stdout], [EXIT_USAGE, ""]);
  assert.is(
    stderr,
    "rpcbind-ts: -i is not supported: other machines can never register programs (see rpcbind-ts --help)\n",
  );
});

test.run();

import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Pmaplist, pmapV2Service } from "../../src/oncrpc/gen/rpcbind.ts";
import {
  RpcAddressError,
  RpcBindingError,
  RpcbindClient,
  RpcClient,
  RpcServer,
  RpcTransportError,
  registerWithRpcbind,
  type ServedProgram,
  tcpTransport,
} from "../../src/oncrpc/index.ts";
import { ECHO_PROG, ECHO_VERS, echoService } from "../support/echo-service.ts";
import { failureOfClass } from "../support/failure.ts";
import { freePorts } from "../support/free-ports.ts";
import { lackOfLoopbackSubnet, testThatNeeds } from "../support/needs.ts";
import { addressOf, type TestRpcbind, withRpcbind } from "../support/rpcbind-server.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";

const ECHO_TCP = { prog: ECHO_PROG, vers: ECHO_VERS, netid: "tcp" };

function at(port: number, host: string = "127.0.0.1"): ServedProgram {
  return { ...ECHO_TCP, at: { host, port } };
}

async function registered({ overUnix }: TestRpcbind): Promise<string[]> {
  const all = await new RpcbindClient(overUnix()).dump();
  return all
    .filter(({ prog }) => prog === ECHO_PROG)
    .map(({ vers, netid, address }) => `${vers} ${netid} ${address}`);
}

test("programs are registered, and taken back", () =>
  withRpcbind({}, async (rpcbind) => {
    const path = join(scratchDirectory(), "echo.sock");
    const registration = await registerWithRpcbind(
      [
        at(9001),
        { ...ECHO_TCP, netid: "tcp6", at: { host: "::1", port: 9001 } },
        { ...ECHO_TCP, netid: "local", at: { path } },
      ],
      addressOf(rpcbind),
    );
    assert.equal(await registered(rpcbind), [
      `${ECHO_VERS} tcp 127.0.0.1.35.41`,
      `${ECHO_VERS} tcp6 ::1.35.41`,
      `${ECHO_VERS} local ${path}`,
    ]);
    await registration.unregister();
    assert.equal(await registered(rpcbind), []);
  }));

test("a server that was killed and came back at the same place is registered still", () =>
  withRpcbind({}, async (rpcbind) => {
    await registerWithRpcbind([at(9001)], addressOf(rpcbind));
    const again = await registerWithRpcbind([at(9001)], addressOf(rpcbind));
    assert.is((await registered(rpcbind)).length, 1);
    await again.unregister();
    assert.is((await registered(rpcbind)).length, 0);
  }));

test("what a server that has ended left at another place is replaced", () =>
  withRpcbind({}, async (rpcbind) => {
    const [gone] = await freePorts(1);
    await registerWithRpcbind([at(gone!)], addressOf(rpcbind));
    await registerWithRpcbind([at(9001, "0.0.0.0")], addressOf(rpcbind));
    assert.equal(await registered(rpcbind), [`${ECHO_VERS} tcp 0.0.0.0.35.41`]);
  }));

test("a server that answers keeps its registration, and nothing is left of an attempt", () =>
  withRpcbind({}, async (rpcbind) => {
    const server = new RpcServer({ services: [echoService()] });
    const { port } = await server.listen();
    await registerWithRpcbind([at(port, "0.0.0.0")], addressOf(rpcbind));
    const other = { ...at(9001), vers: 77 };
    const error = await failureOfClass(
      RpcBindingError,
      registerWithRpcbind([other, at(9001)], addressOf(rpcbind)),
    );
    assert.is(error.code, "REGISTRATION_REFUSED");
    const address = `0.0.0.0.${port >> 8}.${port & 255}`;
    assert.match(error.message, address);
    assert.equal(await registered(rpcbind), [`${ECHO_VERS} tcp ${address}`]);
    await server.close();
  }));

test("an rpcbind that refuses is said to do so", () =>
  withRpcbind({}, async (rpcbind) => {
    const invalid = { ...at(9001), netid: "no such netid" };
    const error = await failureOfClass(RpcBindingError, registerWithRpcbind([invalid], addressOf(rpcbind)));
    assert.match(error.message, "rpcbind rejected");
  }));

test("an rpcbind that refuses, and has addresses that are none, is said to do so", async () => {
  const present = { prog: ECHO_PROG, vers: ECHO_VERS, prot: 6, port: 70_000 };
  const service = pmapV2Service({
    null: () => undefined,
    set: () => false,
    unset: () => true,
    getport: () => present.port,
    dump: () => ({ map: present, next: null }),
    callit: ({ args }) => ({ port: 0, res: args }),
  });
  const server = new RpcServer({ services: [service] });
  const { host, port } = await server.listen();
  const place = { port, socketPath: join(scratchDirectory(), "rpcbind.sock") };
  const { code, message } = await failureOfClass(RpcBindingError, registerWithRpcbind([at(9001)], place));
  assert.is(code, "REGISTRATION_REFUSED");
  assert.match(message, /invalid address: .*70000/);
  const client = new RpcClient(tcpTransport({ host, port }));
  await failureOfClass(RpcAddressError, new RpcbindClient(client).getPort(ECHO_TCP));
  client.close();
  await server.close();
});

test("a registration that has become another user's is not taken back, and that is said", async () => {
  const service = pmapV2Service({
    null: () => undefined,
    set: () => true,
    unset: () => false,
    getport: () => 0,
    dump: () => ({ map: { prog: ECHO_PROG, vers: ECHO_VERS, prot: 6, port: 9001 }, next: null }),
    callit: ({ args }) => ({ port: 0, res: args }),
  });
  const server = new RpcServer({ services: [service] });
  const { port } = await server.listen();
  const place = { port, socketPath: join(scratchDirectory(), "rpcbind.sock") };
  const registration = await registerWithRpcbind([at(9001)], place);
  const { code, message } = await failureOfClass(RpcBindingError, registration.unregister());
  assert.is(code, "REGISTRATION_REFUSED");
  assert.match(message, /its registration belongs to another user$/);
  await server.close();
});

test("without an rpcbind it fails, and says where it looked", async () => {
  const [port] = await freePorts(1);
  const socketPath = join(scratchDirectory(), "rpcbind.sock");
  const error = await failureOfClass(
    RpcTransportError,
    registerWithRpcbind([at(9001)], { port: port!, socketPath }),
  );
  assert.is(
    error.message,
    `no rpcbind on this machine: ${socketPath}: no such file or directory (ENOENT); localhost:${port}: connection refused (ECONNREFUSED)`,
  );
});

test("an address that does not match its netid is rejected, and the error names the right netid", () =>
  withRpcbind({}, async (rpcbind) => {
    const mismatches: [ServedProgram, RegExp][] = [
      [at(9001, "::1"), /"tcp6"/],
      [{ ...at(9001), netid: "udp6" }, /"udp"/],
      [{ ...at(9001), netid: "local" }, /"tcp"/],
      [{ ...ECHO_TCP, at: { path: "/tmp/echo.sock" } }, /"local"/],
      [at(0), /port is 0/],
    ];
    for (const [program, advice] of mismatches) {
      const error = await failureOfClass(RpcBindingError, registerWithRpcbind([program], addressOf(rpcbind)));
      assert.match(error.message, advice);
      assert.throws(() => rpcbind.server.register(program), advice);
    }
  }));

test("unregister keeps the entry that another process has taken over, and removes the rest", () =>
  withRpcbind({}, async (rpcbind) => {
    const old = await registerWithRpcbind([at(9001), { ...at(9001), netid: "udp" }], addressOf(rpcbind));
    const successor = new RpcbindClient(rpcbind.overUnix());
    await successor.unset(ECHO_TCP);
    await successor.set({ ...ECHO_TCP, address: "127.0.0.1.35.42" });
    await old.unregister();
    assert.equal(await registered(rpcbind), [`${ECHO_VERS} tcp 127.0.0.1.35.42`]);
  }));

test("a successor in the same process keeps its registration even at the same address", () =>
  withRpcbind({}, async (rpcbind) => {
    const remotely = async () => (await registerWithRpcbind([at(9001)], addressOf(rpcbind))).unregister;
    const directly = () => rpcbind.server.register(at(9001));
    for (const register of [remotely, directly]) {
      const unregisterOld = await register();
      const unregisterNew = await register();
      await unregisterOld();
      assert.is((await registered(rpcbind)).length, 1);
      await unregisterNew();
      assert.equal(await registered(rpcbind), []);
    }
  }));

testThatNeeds(lackOfLoopbackSubnet(), "RpcbindServer.start listens on host", () =>
  withRpcbind({ host: "127.0.0.2" }, async ({ server, port }) => {
    assert.ok(server.listensOn.includes(`127.0.0.2:${port}`));
  }),
);

test("a failed registration keeps an identical entry that existed before", () =>
  withRpcbind({}, async (rpcbind) => {
    await registerWithRpcbind([at(9001)], addressOf(rpcbind));
    const invalid = { ...at(9001), netid: "no such netid" };
    await failureOfClass(RpcBindingError, registerWithRpcbind([at(9001), invalid], addressOf(rpcbind)));
    assert.is((await registered(rpcbind)).length, 1);
  }));

test("a stale entry is replaced if its port now belongs to this server or to another program", () =>
  withRpcbind({}, async (rpcbind) => {
    const unrelated = new RpcServer({ services: [] });
    const server = new RpcServer({ services: [echoService()] });
    const { port } = await server.listen();
    for (const stale of [at((await unrelated.listen()).port), at(port, "0.0.0.0")]) {
      await registerWithRpcbind([stale], addressOf(rpcbind));
      const registration = await registerWithRpcbind([at(port)], addressOf(rpcbind));
      assert.equal(await registered(rpcbind), [`${ECHO_VERS} tcp 127.0.0.1.${port >> 8}.${port & 255}`]);
      await registration.unregister();
    }
    await Promise.all([unrelated.close(), server.close()]);
  }));

test("a dual-stack listener is registered for IPv4 clients as 0.0.0.0", () =>
  withRpcbind({}, async (rpcbind) => {
    const registration = await registerWithRpcbind([at(9001, "::")], addressOf(rpcbind));
    assert.equal(await registered(rpcbind), [`${ECHO_VERS} tcp 0.0.0.0.35.41`]);
    await registration.unregister();
    assert.equal(await registered(rpcbind), []);
  }));

test("with version 2, replacing or rolling back one transport keeps the other", async () => {
  const ports = new Map<number, number>();
  const program = { prog: ECHO_PROG, vers: ECHO_VERS };
  const service = pmapV2Service({
    set: ({ vers, prot, port }) => {
      if (vers !== ECHO_VERS || ports.has(prot)) return false;
      ports.set(prot, port);
      return true;
    },
    unset: () => {
      const hadEntries = ports.size > 0;
      ports.clear();
      return hadEntries;
    },
    dump: () =>
      [...ports].reduce<Pmaplist | null>(
        (next, [prot, port]) => ({ map: { ...program, prot, port }, next }),
        null,
      ),
  });
  const server = new RpcServer({ services: [service] });
  const { port } = await server.listen();
  const place = { port, socketPath: join(scratchDirectory(), "rpcbind.sock") };
  const udp = { ...at(9002), netid: "udp" };
  await registerWithRpcbind([at(9001)], place);
  await failureOfClass(
    RpcBindingError,
    registerWithRpcbind([udp, { ...at(9001), vers: ECHO_VERS + 1 }], place),
  );
  assert.equal([...ports.values()], [9001]);
  const registration = await registerWithRpcbind([at(9001), udp], place);
  assert.equal([...ports.values()].sort(), [9001, 9002]);
  await registration.unregister();
  assert.is(ports.size, 0);
  await server.close();
});

test.run();

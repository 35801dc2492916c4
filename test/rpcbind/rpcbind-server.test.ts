/**
 * Every procedure of rpcbind-ts, as a client on this machine, on another one, and one with a forged address meets it.
 */
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { PmapV2Client, RPCBPROC_GETADDR_4, RpcbV4Client } from "../../src/oncrpc/gen/rpcbind.ts";
import {
  AuthStat,
  RpcAcceptedError,
  RpcbindClient,
  type RpcCaller,
  RpcDeniedError,
  RpcServer,
  RpcTimeoutError,
  RpcUdpClient,
} from "../../src/oncrpc/index.ts";
import { systemAddress } from "../../src/rpcbind/system-address.ts";
import { ECHO, ECHO_PROG, ECHO_VERS, echoService, NULL } from "../support/echo-service.ts";
import { failureOfClass } from "../support/failure.ts";
import { lackOfLinux, testThatNeeds } from "../support/needs.ts";
import { withRpcbind } from "../support/rpcbind-server.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";

const LAN = "192.0.2.9:40000";
const PROGRAM = { prog: 300_000, vers: 1, netid: "tcp" };
const HELLO = new TextEncoder().encode("hello");
/** In the words of rpcbind. */
const ME = process.getuid!() === 0 ? "superuser" : String(process.getuid!());

const version = (caller: RpcCaller, ...versions: (2 | 3 | 4)[]): RpcbindClient =>
  new RpcbindClient(caller, { versions });

test("the port mapper registers itself, as rpcbind does and in its order", () =>
  withRpcbind({}, async ({ overUnix, port, socketPath }) => {
    const own = await new RpcbindClient(overUnix()).dump();
    const bytes = `${port >> 8}.${port & 255}`;
    const expected = [
      ...["tcp6", "udp6"].flatMap((netid) => [4, 3].map((vers) => [vers, netid, `::1.${bytes}`])),
      ...["tcp", "udp"].flatMap((netid) => [4, 3, 2].map((vers) => [vers, netid, `127.0.0.1.${bytes}`])),
      ...[4, 3].map((vers) => [vers, "local", socketPath]),
    ];
    assert.equal(
      own.map(({ vers, netid, address }) => [vers, netid, address]),
      expected,
    );
    assert.ok(own.every(({ prog, owner }) => prog === 100_000 && owner === ME));
  }));

for (const vers of [4, 3, 2] as const) {
  testThatNeeds(
    lackOfLinux(),
    `RFC 1833: SET, GETADDR, DUMP and UNSET in version ${vers}, over TCP and a Unix-domain socket`,
    () =>
      withRpcbind({}, async ({ overUnix, overTcp }) => {
        const address = vers === 2 ? "0.0.0.0.35.41" : "127.0.0.1.35.41";
        for (const caller of [overTcp(), overUnix()]) {
          const rpcbind = version(caller, vers);
          assert.is(await rpcbind.set({ ...PROGRAM, address }), true);
          assert.is(await rpcbind.set({ ...PROGRAM, address }), true);
          assert.is(await rpcbind.set({ ...PROGRAM, address: "127.0.0.1.35.42" }), false);
          const listed = (await rpcbind.dump()).filter(({ prog }) => prog === PROGRAM.prog);
          assert.equal(listed, [{ ...PROGRAM, address, owner: vers === 2 ? "unknown" : ME }]);
          assert.is(await version(overTcp(), 4).getAddr(PROGRAM), "127.0.0.1.35.41");
          assert.is(await rpcbind.unset(PROGRAM), true);
          assert.is(await rpcbind.unset(PROGRAM), true);
          assert.is(await version(overTcp(), 4).getAddr(PROGRAM), undefined);
        }
      }),
  );
}

test("RFC 1833 §3: the port mapper speaks of TCP and UDP over IPv4 alone", () =>
  withRpcbind({}, async ({ overTcp, port }) => {
    const pmap = new PmapV2Client(overTcp());
    const rpcbind = new RpcbindClient(overTcp());
    const of = (prot: number, portOf: number) => ({ prog: 300_000, vers: 1, prot, port: portOf });
    assert.is(await pmap.set(of(6, 9001)), true);
    assert.is(await pmap.set(of(17, 9002)), true);
    assert.is(await pmap.set(of(132, 9003)), false);
    assert.is(await pmap.set(of(6, 65_536)), false);
    await rpcbind.set({ ...PROGRAM, netid: "tcp6", address: "::1.35.44" });
    assert.is(await pmap.getport(of(6, 0)), 9001);
    assert.is(await pmap.getport(of(17, 0)), 9002);
    assert.is(await pmap.getport(of(132, 0)), 0);
    assert.is(await pmap.getport({ ...of(6, 0), prog: 300_001 }), 0);
    assert.is(await pmap.getport({ prog: 100_000, vers: 2, prot: 17, port: 0 }), port);
    const ports = (await version(overTcp(), 2).dump()).map(({ prog, netid }) => [prog, netid]);
    assert.equal(ports.slice(-2), [
      [300_000, "tcp"],
      [300_000, "udp"],
    ]);
    assert.is(ports.length, 8);
    // Whatever its protocol and port.
    assert.is(await pmap.unset(of(0, 0)), true);
    const left = (await rpcbind.dump()).filter(({ prog }) => prog === 300_000);
    assert.equal(
      left.map(({ netid }) => netid),
      ["tcp6"],
    );
  }));

test("RFC 1833 §2.2.1: the transport of the call decides which address GETADDR tells", () =>
  withRpcbind({}, async ({ overUnix, overTcp }) => {
    const rpcbind = new RpcbindClient(overUnix());
    await rpcbind.set({ ...PROGRAM, address: "127.0.0.1.35.41" });
    await rpcbind.set({ ...PROGRAM, netid: "udp", address: "127.0.0.1.35.42" });
    await rpcbind.set({ ...PROGRAM, netid: "tcp6", address: "::.35.43" });
    await rpcbind.set({ ...PROGRAM, netid: "local", address: "/run/echo.sock" });
    for (const netid of ["tcp", "udp", "tcp6", "local", ""]) {
      const asked = { ...PROGRAM, netid };
      assert.is(await new RpcbindClient(overTcp()).getAddr(asked), "127.0.0.1.35.41");
      assert.is(await new RpcbindClient(overTcp("::1")).getAddr(asked), "::1.35.43");
      assert.is(await rpcbind.getAddr(asked), "/run/echo.sock");
    }
    const list = await new RpcbindClient(overTcp()).getAddrList(PROGRAM);
    assert.equal(
      list.map(({ netid, address, semantics, family, protocol }) => [
        netid,
        address,
        semantics,
        family,
        protocol,
      ]),
      [
        ["tcp", "127.0.0.1.35.41", 3, "inet", "tcp"],
        ["udp", "127.0.0.1.35.42", 1, "inet", "udp"],
      ],
    );
    assert.equal(
      (await rpcbind.getAddrList(PROGRAM)).map(({ netid, family, protocol }) => [netid, family, protocol]),
      [["local", "loopback", "-"]],
    );
    assert.equal(await rpcbind.getAddrList({ ...PROGRAM, vers: 2 }), []);
  }));

test("RFC 1833 §2.2.2: GETADDR tells of another version, GETVERSADDR and GETADDRLIST do not", () =>
  withRpcbind({}, async ({ overTcp }) => {
    const rpcbind = new RpcbindClient(overTcp());
    await rpcbind.set({ ...PROGRAM, address: "127.0.0.1.35.41" });
    const other = { ...PROGRAM, vers: 7 };
    assert.is(await rpcbind.getAddr(other), "127.0.0.1.35.41");
    assert.is(await version(overTcp(), 2).getPort(other), 9001);
    assert.is(await rpcbind.getVersAddr(other), undefined);
    assert.is(await rpcbind.getVersAddr(PROGRAM), "127.0.0.1.35.41");
    assert.equal(await rpcbind.getAddrList(other), []);
  }));

test("RFC 1833 §2.2.1: a program on all addresses is told at the one by which rpcbind was reached", () =>
  withRpcbind({}, async ({ overTcp, overUnix }) => {
    await new RpcbindClient(overUnix()).set({ ...PROGRAM, address: "0.0.0.0.35.41" });
    const v4 = new RpcbV4Client(overTcp());
    const asked = { rProg: PROGRAM.prog, rVers: 1, rNetid: "", rAddr: "127.0.0.1.0.111", rOwner: "" };
    assert.is(await v4.getaddr(asked), "127.0.0.1.35.41");
    assert.is(await v4.getaddr({ ...asked, rAddr: "not an address" }), "127.0.0.1.35.41");
  }));

test("RFC 1833 §2.2.1: the time, and addresses as the system has them", () =>
  withRpcbind({}, async ({ overTcp, overUnix }) => {
    for (const vers of [3, 4] as const) {
      const rpcbind = version(overTcp(), vers);
      const seconds = Math.floor(Date.now() / 1000);
      const told = (await rpcbind.getTime()).getTime() / 1000;
      assert.ok(told === seconds || told === seconds + 1, `${told} at ${seconds}`);
      const taddr = systemAddress("127.0.0.1.35.41", "tcp");
      assert.equal(Buffer.from(await rpcbind.uaddr2taddr("127.0.0.1.35.41")), Buffer.from(taddr));
      assert.is(await rpcbind.taddr2uaddr(taddr), "127.0.0.1.35.41");
      assert.is((await rpcbind.uaddr2taddr("::1.35.41")).length, 0);
      assert.is(await rpcbind.taddr2uaddr(new Uint8Array(3)), undefined);
      assert.is(await version(overUnix(), vers).taddr2uaddr(systemAddress("/run/x", "local")), "/run/x");
    }
  }));

test("RFC 1833 §2.2.2 GETSTAT: what was asked, in which version, and with what success", () =>
  withRpcbind({}, async ({ overTcp }) => {
    const caller = overTcp();
    const rpcbind = version(caller, 3);
    await rpcbind.set({ ...PROGRAM, address: "127.0.0.1.35.41" });
    await rpcbind.set({ ...PROGRAM, address: "127.0.0.1.35.42" });
    await rpcbind.getAddr(PROGRAM);
    await rpcbind.getAddr({ ...PROGRAM, prog: 300_001 });
    await rpcbind.unset(PROGRAM);
    await new PmapV2Client(caller).null();
    const { 2: two, 3: three, 4: four } = await new RpcbindClient(caller).getStat();
    assert.equal([three.calls.slice(0, 4), three.set, three.unset], [[0, 2, 1, 2], 1, 1]);
    assert.equal(three.lookups, [
      { prog: 300_001, vers: 1, netid: "tcp", success: 0, failure: 1 },
      { prog: 300_000, vers: 1, netid: "tcp", success: 1, failure: 0 },
    ]);
    assert.is(two.calls[0], 1);
    assert.is(four.calls[12], 1);
  }));

test("RFC 1833 §2.2.2: calls are passed on to the program, over the transport that they came over", () =>
  withRpcbind({}, async ({ overTcp, overUnix }) => {
    const path = join(scratchDirectory(), "echo.sock");
    const echo = new RpcServer({ services: [echoService()] });
    const { port } = await echo.listen();
    await echo.listenUnix(path);
    const setUp = new RpcbindClient(overUnix());
    const program = { prog: ECHO_PROG, vers: ECHO_VERS };
    const address = `127.0.0.1.${port >> 8}.${port & 255}`;
    await setUp.set({ ...program, netid: "tcp", address: `0.0.0.0.${port >> 8}.${port & 255}` });
    await setUp.set({ ...program, netid: "local", address: path });
    for (const [caller, expected] of [
      [overTcp(), address],
      [overUnix(), path],
    ] as const) {
      for (const call of [
        version(caller, 4).indirect(ECHO, HELLO),
        version(caller, 4).callIt(ECHO, HELLO),
        version(caller, 3).callIt(ECHO, HELLO),
      ]) {
        const passed = await call;
        assert.is(passed.address, expected);
        assert.is(Buffer.from(passed.result).toString(), "hello");
      }
    }
    assert.is(
      (await version(overTcp(), 2).callIt(ECHO, HELLO)).address,
      `0.0.0.0.${port >> 8}.${port & 255}`,
    );
    const { passedCalls } = (await setUp.getStat())[4];
    assert.equal(passedCalls, [
      { ...program, proc: 1, netid: "local", success: 2, failure: 0, indirect: 1 },
      { ...program, proc: 1, netid: "tcp", success: 2, failure: 0, indirect: 1 },
    ]);
    await echo.close();
  }));

test("RFC 1833 §2.2.2 INDIRECT: why a call was not passed on, or failed", () =>
  withRpcbind({}, async ({ overTcp, overUnix }) => {
    const echo = new RpcServer({
      services: [
        echoService(() => {
          throw new Error("a fault");
        }),
      ],
    });
    const { port } = await echo.listen();
    const rpcbind = new RpcbindClient(overTcp());
    const outcome = async (procedure: typeof ECHO): Promise<unknown> => {
      const { code, mismatchInfo } = await failureOfClass(
        RpcAcceptedError,
        rpcbind.indirect(procedure, HELLO),
      );
      return mismatchInfo === undefined ? code : [code, mismatchInfo];
    };
    assert.is(await outcome(ECHO), "PROG_UNAVAIL");
    await new RpcbindClient(overUnix()).set({
      prog: ECHO_PROG,
      vers: ECHO_VERS,
      netid: "tcp",
      address: `127.0.0.1.${port >> 8}.${port & 255}`,
    });
    assert.equal(await outcome({ ...ECHO, vers: 9 }), ["PROG_MISMATCH", { low: ECHO_VERS, high: ECHO_VERS }]);
    assert.is(await outcome({ ...ECHO, proc: 99 }), "PROC_UNAVAIL");
    assert.is(await outcome({ ...ECHO, args: NULL.args as never }), "GARBAGE_ARGS");
    assert.is(await outcome(ECHO), "SYSTEM_ERR");
    await echo.close();
    assert.is(await outcome(ECHO), "SYSTEM_ERR");
  }));

test("RFC 1833 §2.2.1 CALLIT: of a call that fails nothing is heard", () =>
  withRpcbind({}, async ({ overTcp, from }) => {
    const calls = [
      version(overTcp(), 4).callIt(ECHO, HELLO, { timeoutMs: 100 }),
      version(overTcp(), 3).callIt(ECHO, HELLO, { timeoutMs: 100 }),
      version(overTcp(), 2).callIt(ECHO, HELLO, { timeoutMs: 100 }),
      // Nor by others, whom it is not for.
      version(from("udp", LAN), 4).callIt(ECHO, HELLO, { timeoutMs: 100 }),
    ];
    await Promise.all(calls.map((call) => failureOfClass(RpcTimeoutError, call)));
    // It is silence, not deafness.
    assert.equal(await version(overTcp(), 4).getAddr(PROGRAM), undefined);
  }));

const denied = async (call: Promise<unknown>): Promise<void> => {
  assert.is((await failureOfClass(RpcDeniedError, call)).authStat, AuthStat.AUTH_TOOWEAK);
};

test("RFC 1833 §2.2.1: only this machine registers programs", () =>
  withRpcbind({ remoteCalls: true }, async ({ from, overUnix }) => {
    for (const kind of ["tcp", "udp"] as const) {
      for (const vers of [2, 3, 4] as const) {
        const stranger = version(from(kind, LAN), vers);
        await denied(stranger.set({ ...PROGRAM, address: "0.0.0.0.35.41" }));
        await denied(stranger.unset({ prog: 100_000, vers: 2 }));
      }
    }
    assert.is((await new RpcbindClient(overUnix()).dump()).length, 12);
  }));

test("an rpcbind is no amplifier: no list, and nothing larger than the call, goes to where a datagram claims to be from", () =>
  withRpcbind({}, async ({ from, overUnix }) => {
    const setUp = new RpcbindClient(overUnix());
    await setUp.set({ ...PROGRAM, netid: "udp", address: "198.51.100.1.35.41" });
    const long = "2001:db8:1111:2222:3333:4444:5555:6666.35.41";
    await setUp.set({ ...PROGRAM, netid: "udp6", address: long });
    for (const vers of [2, 3, 4] as const) await denied(version(from("udp", LAN), vers).dump());
    const stranger = new RpcbindClient(from("udp", LAN));
    await denied(stranger.getStat());
    await denied(stranger.getAddrList(PROGRAM));
    await denied(stranger.uaddr2taddr("127.0.0.1.35.41"));
    await denied(stranger.taddr2uaddr(new Uint8Array(16)));
    await denied(stranger.indirect(ECHO, HELLO));
    assert.is(await stranger.getAddr(PROGRAM), "198.51.100.1.35.41");
    assert.is(await stranger.getVersAddr(PROGRAM), "198.51.100.1.35.41");
    assert.is(await version(from("udp", LAN), 2).getPort({ ...PROGRAM, netid: "udp" }), 9001);
    assert.ok((await stranger.getTime()).getTime() > 0);

    const overIpv6 = from("udp", "[2001:db8::9]:40000");
    const asked = { rProg: PROGRAM.prog, rVers: 1, rNetid: "", rAddr: "", rOwner: "" };
    await denied(overIpv6.call(RPCBPROC_GETADDR_4, asked));
    const longer = { ...asked, rAddr: "2001:db8::9.0.111" };
    assert.is(await overIpv6.call(RPCBPROC_GETADDR_4, longer), long);
  }));

test("over a connection, where the answer goes to who asked, others see what is registered", () =>
  withRpcbind({}, async ({ from, overUnix }) => {
    const setUp = new RpcbindClient(overUnix());
    await setUp.set({ ...PROGRAM, address: "198.51.100.1.35.41" });
    for (const vers of [2, 3, 4] as const)
      assert.ok((await version(from("tcp", LAN), vers).dump()).length > 0);
    const stranger = new RpcbindClient(from("tcp", LAN));
    assert.is((await stranger.getStat())[4].calls[4], 1);
    assert.is((await stranger.getAddrList(PROGRAM)).length, 1);
    await denied(stranger.indirect(ECHO, HELLO));
  }));

test("what is served on the loopback address alone is not registered, to others", () =>
  withRpcbind({}, async ({ from, overUnix, overTcp }) => {
    await new RpcbindClient(overUnix()).set({ ...PROGRAM, address: "127.0.0.1.35.41" });
    assert.is(await new RpcbindClient(overTcp()).getAddr(PROGRAM), "127.0.0.1.35.41");
    for (const stranger of [from("tcp", LAN)]) {
      assert.is(await new RpcbindClient(stranger).getAddr(PROGRAM), undefined);
      assert.equal(await new RpcbindClient(stranger).getAddrList(PROGRAM), []);
      assert.is(await version(stranger, 2).getPort(PROGRAM), undefined);
    }
  }));

test("-r: calls are passed on for others, but not to programs that would take them for this machine's", () =>
  withRpcbind({ remoteCalls: true }, async ({ from, overUnix, port }) => {
    const echo = new RpcServer({ services: [echoService()] });
    const { port: echoPort } = await echo.listen();
    const setUp = new RpcbindClient(overUnix());
    const address = `0.0.0.0.${echoPort >> 8}.${echoPort & 255}`;
    await setUp.set({ prog: ECHO_PROG, vers: ECHO_VERS, netid: "tcp", address });
    await setUp.set({ prog: 100_005, vers: 3, netid: "tcp", address });
    const stranger = new RpcbindClient(from("tcp", LAN));
    assert.is(Buffer.from((await stranger.indirect(ECHO, HELLO)).result).toString(), "hello");
    await denied(stranger.indirect({ ...ECHO, prog: 100_005, vers: 3 }, HELLO));
    const set = { ...ECHO, prog: 100_000, vers: 4 };
    await denied(stranger.indirect(set, HELLO));
    const passed = await stranger.indirect({ ...NULL, prog: 100_000, vers: 4 }, undefined);
    assert.is(passed.address, `127.0.0.1.${port >> 8}.${port & 255}`);

    const program = { prog: ECHO_PROG, vers: ECHO_VERS, netid: "tcp" };
    await setUp.unset(program);
    assert.ok(await setUp.set({ ...program, address: address.replace("0.0.0.0", "127.0.0.1") }));
    assert.is((await failureOfClass(RpcAcceptedError, stranger.indirect(ECHO, HELLO))).code, "PROG_UNAVAIL");
    await echo.close();
  }));

test("a port that only the superuser may use is registered by the superuser alone", () =>
  withRpcbind({}, async ({ from }) => {
    // A memory stream has no row in the system's table, so the caller's own port is what there is to go by.
    const claiming = (peer: string) => new RpcbindClient(from("tcp", peer), { owner: "0" });
    const privileged = { ...PROGRAM, address: "127.0.0.1.3.0" };
    assert.is(await claiming("127.0.0.1:40000").set(privileged), false);
    assert.is(await claiming("127.0.0.1:600").set(privileged), true);
    assert.is(await claiming("127.0.0.1:40000").unset(PROGRAM), false);
    assert.is(await claiming("127.0.0.1:600").unset(PROGRAM), true);
  }));

test("who says nothing that could be checked is unknown, and unknown ones are all one", () =>
  withRpcbind({}, async ({ from, overUnix }) => {
    const nobody = new RpcbindClient(from("udp", "127.0.0.1:40000"), { owner: "somebody" });
    const claimed = new RpcbindClient(from("udp", "127.0.0.1:40001"), { owner: "1234" });
    const pretender = new RpcbindClient(from("udp", "127.0.0.1:40002"), { owner: "superuser" });
    assert.is(await nobody.set({ ...PROGRAM, address: "127.0.0.1.35.41" }), true);
    assert.is(await claimed.set({ ...PROGRAM, vers: 2, address: "127.0.0.1.35.41" }), true);
    const owners = (await new RpcbindClient(overUnix()).dump()).slice(-2).map(({ owner }) => owner);
    assert.equal(owners, ["unknown", "1234"]);
    assert.is(await nobody.unset({ ...PROGRAM, vers: 2 }), false);
    assert.is(await pretender.unset({ ...PROGRAM, vers: 2 }), false);
    assert.is(await version(from("udp", "127.0.0.1:40000"), 2).unset({ ...PROGRAM, vers: 2 }), false);
    assert.is(await pretender.unset(PROGRAM), true);
    assert.is(await claimed.unset({ ...PROGRAM, vers: 2 }), true);
  }));

test("an AUTH_SYS credential is a claim, too, and goes before the owner in the call", () =>
  withRpcbind({}, async ({ from, overUnix }) => {
    const claim = (uid: number) =>
      ({ flavor: "sys", stamp: 1, machineName: "m", uid, gid: 1, gids: [] }) as const;
    const as = (uid: number) =>
      new RpcbindClient(from("udp", "127.0.0.1:40000", { credential: claim(uid) }), { owner: "1234" });
    assert.is(await as(4321).set({ ...PROGRAM, address: "127.0.0.1.35.41" }), true);
    assert.is((await new RpcbindClient(overUnix()).dump()).at(-1)!.owner, "4321");
    assert.is(await as(1234).unset(PROGRAM), false);
    assert.is(await as(4321).unset(PROGRAM), true);
    // Who is the superuser would have called from a port that shows it.
    assert.is(await as(0).set({ ...PROGRAM, address: "127.0.0.1.35.41" }), true);
    assert.is((await new RpcbindClient(overUnix()).dump()).at(-1)!.owner, "unknown");
  }));

test("over UDP this machine gets a list of any length that a datagram carries", () =>
  withRpcbind({}, async ({ overUnix, port }) => {
    const setUp = new RpcbindClient(overUnix());
    for (let vers = 1; vers <= 500; vers++) await setUp.set({ ...PROGRAM, vers, address: "127.0.0.1.35.41" });
    const udp = new RpcUdpClient({ host: "127.0.0.1", port });
    assert.is((await new RpcbindClient(udp).dump()).length, 512);
    udp.close();
  }));

test.run();

// test-alone
// test-limit-ms: 240000
/** RPCSEC_GSS with Kerberos: MIT's key distribution centre and library, and programs on libtirpc, in both roles. */
import { execFileSync } from "node:child_process";
import { renameSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Gssapi, type GssInitiateOptions } from "../../../src/gssapi/index.ts";
import {
  GssCaller,
  GssError,
  type GssIdentity,
  type GssProtection,
  type Procedure,
  RpcClient,
  RpcServer,
  tcpTransport,
} from "../../../src/oncrpc/index.ts";
import { int32Codec } from "../../../src/xdr/index.ts";
import { type RunningProgram, run, start } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOfClass } from "../../support/failure.ts";
import { joinRealm, MISSING_KERBEROS, REALM, SERVICE, USER } from "../../support/kdc.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { compileProgram, missingCPackages } from "../../support/stock-rpcgen.ts";

const LACK = lackOf([...missingCPackages(), ...MISSING_KERBEROS]);
const PROTECTIONS: readonly GssProtection[] = ["none", "integrity", "privacy"];

/** The procedure of c/gss.c. */
const ADD_ONE: Procedure<number, number> = {
  name: "ADD_ONE",
  prog: 0x2000_4753,
  vers: 1,
  proc: 1,
  args: int32Codec,
  result: int32Codec,
};

interface Realm {
  readonly gss: Gssapi;
  readonly program: string;
  readonly kdc: RunningProgram;
}

let realm: Promise<Realm> | undefined;

async function makeRealm(): Promise<Realm> {
  const source = join(dirname(fileURLToPath(import.meta.url)), "c", "gss.c");
  const program = compileProgram(source, [], scratchDirectory());
  const kdc = await joinRealm();
  return { gss: await Gssapi.load(), program, kdc };
}

const theRealm = (): Promise<Realm> => {
  realm ??= makeRealm();
  return realm;
};

/** Calls the server at a port as the user who has logged in. */
async function asUser<T>(
  port: number,
  protection: GssProtection,
  use: (caller: GssCaller) => Promise<T>,
  service: string = SERVICE,
): Promise<T> {
  const { gss } = await theRealm();
  const rpc = new RpcClient(tcpTransport({ host: "127.0.0.1", port }));
  const { prog, vers } = ADD_ONE;
  const caller = new GssCaller(rpc, { prog, vers, protection, initiate: () => gss.initiate(service) });
  try {
    return await use(caller);
  } finally {
    await caller.close();
    rpc.close();
  }
}

async function serving(use: (port: number, callers: GssIdentity[]) => Promise<void>): Promise<void> {
  const { gss } = await theRealm();
  const callers: GssIdentity[] = [];
  const { prog, vers } = ADD_ONE;
  const handler = (number: number, context: { readonly gss?: GssIdentity | undefined }): number => {
    callers.push(context.gss!);
    return number + 1;
  };
  const server = new RpcServer({
    services: [{ name: "GSS", prog, vers, procedures: new Map([[1, { procedure: ADD_ONE, handler }]]) }],
    gss: { accept: () => gss.accept() },
  });
  try {
    await use((await server.listen()).port, callers);
  } finally {
    await server.close();
  }
}

for (const protection of PROTECTIONS) {
  testThatNeeds(LACK, `libtirpc calls our server with ${protection}`, async () => {
    const { program } = await theRealm();
    await serving(async (port, callers) => {
      const outcome = await run([program, "client", String(port), SERVICE, protection, "1", "41"]);
      assert.equal(outcome, { code: 0, signal: null, stdout: "2\n42\n", stderr: "" });
      assert.equal(
        callers,
        [1, 2].map(() => ({ principal: USER, protection })),
      );
    });
  });

  testThatNeeds(LACK, `we call a server on libtirpc with ${protection}`, async () => {
    const { program } = await theRealm();
    const server = start([program, "server", SERVICE]);
    try {
      const port = await eventually("it says its port", () => {
        if (server.process.exitCode !== null) throw new Error(server.stderr());
        return server.stdout().includes("\n") ? Number.parseInt(server.stdout(), 10) : undefined;
      });
      const answers = await asUser(port, protection, (caller) =>
        Promise.all(Array.from({ length: 200 }, (_, i) => caller.call(ADD_ONE, i))),
      );
      assert.equal(
        answers,
        answers.map((_, i) => i + 1),
      );
      // What libtirpc calls them: 1, 2 and 3.
      const service = PROTECTIONS.indexOf(protection) + 1;
      assert.equal([...new Set(server.stdout().trim().split("\n").slice(1))], [`service ${service}`]);
    } finally {
      server.process.kill("SIGTERM");
      await server.ended;
    }
  });

  testThatNeeds(LACK, `our client and our server agree with ${protection}`, () =>
    serving(async (port, callers) => {
      assert.is(await asUser(port, protection, (caller) => caller.call(ADD_ONE, 41)), 42);
      assert.equal(callers, [{ principal: USER, protection }]);
    }),
  );
}

testThatNeeds(LACK, "a service that the realm does not know is an error in its words", () =>
  serving(async (port) => {
    const call = asUser(port, "privacy", (caller) => caller.call(ADD_ONE, 1), "unknown@localhost");
    const { message } = await failureOfClass(GssError, call);
    assert.match(message, /Server not found in Kerberos database/);
  }),
);

testThatNeeds(
  LACK,
  "a server knows when a caller's ticket ends, and does not take its token twice",
  async () => {
    const { gss } = await theRealm();
    const [client, server, other] = [gss.initiate(SERVICE), gss.accept(), gss.accept()];
    const { token } = await client.step(undefined);
    await server.step(token);
    // The tickets of the realm are for a day; the clocks may differ by five minutes.
    const hours = (server.expiresAtMs! - Date.now()) / 3_600_000;
    assert.ok(hours > 23 && hours < 24.2, `${hours} hours`);
    const { message } = await failureOfClass(GssError, Promise.resolve(other.step(token)));
    assert.match(message, /replay/);
    for (const context of [client, server, other]) context.close();
  },
);

test.after(async () => void (await realm)?.kdc.process.kill("SIGTERM"));

testThatNeeds(
  LACK,
  "a caller may have a cache or a keytab of its own, and errors name the service",
  async () => {
    const { gss } = await theRealm();
    const directory = dirname(process.env["KRB5_CONFIG"]!);
    const principalWith = async (options: GssInitiateOptions, service = `nfs/localhost@${REALM}`) => {
      const [client, server] = [gss.initiate(service, options), gss.accept()];
      try {
        await server.step((await client.step(undefined)).token);
        return server.peer;
      } finally {
        client.close();
        server.close();
      }
    };
    assert.is(await principalWith({ cache: `FILE:${directory}/tickets` }), USER);
    assert.is(await principalWith({ keytab: `${directory}/keytab` }), `nfs/localhost@${REALM}`);
    const keytab = `${directory}/replaced`;
    for (const name of ["nfs/localhost", "alice"]) {
      execFileSync("/usr/sbin/kadmin.local", ["-q", `ktadd -k ${keytab}.new -norandkey ${name}`], {
        stdio: "ignore",
      });
      renameSync(`${keytab}.new`, keytab);
      assert.is(await principalWith({ keytab }), `${name}@${REALM}`);
    }
    const none = await failureOfClass(GssError, principalWith({ cache: `FILE:${directory}/none` }));
    assert.equal([none.code, none.message.includes(`${directory}/none`)], ["GSS_S_NO_CRED", true]);
    assert.match(
      (await failureOfClass(GssError, principalWith({}, "ftp@localhost"))).message,
      /^ftp@localhost: /,
    );
  },
);

testThatNeeds(LACK, "a missing keytab is reported as a GssError", async () => {
  const { gss } = await theRealm();
  const client = gss.initiate(`nfs/localhost@${REALM}`, { keytab: join(scratchDirectory(), "missing") });
  try {
    assert.is(
      (await failureOfClass(GssError, Promise.resolve(client.step(undefined)))).code,
      "GSS_S_NO_CRED",
    );
  } finally {
    client.close();
  }
});

test.run();

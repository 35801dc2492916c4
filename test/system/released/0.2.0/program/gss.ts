/** Uses RPCSEC_GSS and `sundial-kv/gssapi`. There is no Kerberos: the mechanism is one that believes everything. */
import assert from "node:assert/strict";
import { Gssapi } from "sundial-kv/gssapi";
import {
  GssCaller,
  type GssCallerOptions,
  type GssContext,
  GssError,
  type GssIdentity,
  type GssProtection,
  type GssServerOptions,
  type GssStep,
  memoryTransport,
  type Procedure,
  RpcClient,
  RpcServer,
  type ServiceProcedure,
} from "sundial-kv/oncrpc";
import { stringCodec, voidCodec } from "sundial-kv/xdr";

const PROGRAM = { prog: 0x20000098, vers: 1 };
const WHO: Procedure<void, string> = {
  name: "WHO",
  ...PROGRAM,
  proc: 1,
  args: voidCodec,
  result: stringCodec(),
};

function contextWith(peer: string, isServer: boolean): GssContext {
  const same = (message: Uint8Array): Uint8Array => Uint8Array.from(message);
  return {
    peer,
    step: (token): GssStep => ({
      token: isServer || token === undefined ? Buffer.from("hello") : undefined,
      isEstablished: token !== undefined,
    }),
    getMic: () => Buffer.from("mic!"),
    verifyMic: () => {},
    wrap: same,
    unwrap: same,
    close: () => {},
  };
}

export async function useGss(): Promise<void> {
  const who: ServiceProcedure<void, string> = {
    procedure: WHO,
    handler: (_, context) => {
      const identity: GssIdentity | undefined = context.gss;
      return `${identity?.principal} with ${identity?.protection}`;
    },
  };
  const gss: GssServerOptions = { accept: () => contextWith("alice", true), contextsLimit: 1 };
  const server = new RpcServer({
    services: [{ name: "WHO", ...PROGRAM, procedures: new Map([[1, who]]) }],
    gss,
  });
  const rpc = new RpcClient(memoryTransport((stream) => server.serve(stream)));
  const protection: GssProtection = "integrity";
  const options: GssCallerOptions = { ...PROGRAM, initiate: () => contextWith("service", false), protection };
  const caller = new GssCaller(rpc, options);
  assert.equal(await caller.call(WHO, undefined), "alice with integrity");
  assert.equal(await caller.peer(), "service");
  await caller.close();
  rpc.close();
  await server.close();
  await assert.rejects(Gssapi.load("libnone.so"), GssError);
}

/** Compiled, and not run: it takes Kerberos. */
export async function useKerberos(): Promise<GssContext[]> {
  const gssapi: Gssapi = await Gssapi.load();
  return [gssapi.initiate("nfs@server.example"), gssapi.accept()];
}

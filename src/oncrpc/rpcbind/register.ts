import { voidCodec } from "../../xdr/index.ts";
import { RpcAddressError, RpcBindingError, RpcError, RpcTransportError } from "../errors.ts";
import type { Procedure } from "../procedure.ts";
import { connectRpcbind, type RpcbindAddress } from "./connect-rpcbind.ts";
import type { BoundProgram } from "./registration.ts";
import type { RpcbindClient } from "./rpcbind-client.ts";
import { serviceClient } from "./service-client.ts";
import { parseUniversalAddress, type ServiceAddress, toUniversalAddress } from "./universal-address.ts";

/** A program that this process serves, and where. */
export interface ServedProgram extends BoundProgram {
  readonly at: ServiceAddress;
}

/** Programs that stay registered until they are unregistered. */
export interface RpcbindRegistration {
  /**
   * Unregisters all the programs. A port mapper, which has version 2 only, then also forgets what else is
   * registered for the same programs and versions.
   *
   * @throws RpcTransportError when rpcbind cannot be reached
   * @throws RpcBindingError `REGISTRATION_REFUSED` when rpcbind denies this user
   */
  unregister(): Promise<void>;
}

const RPCBIND_TIMEOUT_MS = 5_000;
/** A server on this machine answers within this time. */
const PING_TIMEOUT_MS = 1_000;

/**
 * Registers programs with an rpcbind, usually that of this machine, so that others find them by their number:
 * all, or none. What a server that has ended left behind at another address is replaced.
 *
 * @throws RpcAddressError when one of the addresses in `programs` is invalid
 * @throws RpcTransportError when there is no rpcbind
 * @throws RpcBindingError `REGISTRATION_REFUSED` when another server has registered one of them, or rpcbind
 *   denies this user
 */
export async function registerWithRpcbind(
  programs: readonly ServedProgram[],
  rpcbind: RpcbindAddress = {},
): Promise<RpcbindRegistration> {
  const done: ServedProgram[] = [];
  await withRpcbind(rpcbind, async (client) => {
    try {
      for (const program of programs) {
        await register(program, client);
        done.push(program);
      }
    } catch (error) {
      // Even if that fails, too, the first error is the one to report.
      await Promise.allSettled(done.map((program) => client.unset(program)));
      throw error;
    }
  });
  return {
    unregister: () =>
      withRpcbind(rpcbind, async (client) => {
        const results = await Promise.all(programs.map((program) => client.unset(program)));
        const refused = programs[results.indexOf(false)];
        if (refused !== undefined) throw refusal(refused, "its registration belongs to another user");
      }),
  };
}

async function withRpcbind<T>(
  address: RpcbindAddress,
  run: (client: RpcbindClient) => Promise<T>,
): Promise<T> {
  const client = await connectRpcbind(address, { timeoutMs: RPCBIND_TIMEOUT_MS });
  try {
    return await run(client);
  } finally {
    client.close();
  }
}

async function register(program: ServedProgram, rpcbind: RpcbindClient): Promise<void> {
  const registration = { ...program, address: toUniversalAddress(program.at) };
  if (await rpcbind.set(registration)) return;
  const { prog, vers, netid } = program;
  const present = await makingSense(program, async () => {
    const all = await rpcbind.dump();
    const found = all.find((one) => one.prog === prog && one.vers === vers && one.netid === netid);
    return found && { address: found.address, at: parseUniversalAddress(found.address) };
  });
  if (present === undefined) throw refusal(program, "rpcbind refuses it");
  if (await isServed({ ...program, at: present.at }))
    throw refusal(program, `another server, at ${present.address}, is registered, and answers`);
  if (!(await rpcbind.unset(program)) || !(await rpcbind.set(registration)))
    throw refusal(program, `a server that has ended, at ${present.address}, is registered for another user`);
}

/** What `read` makes of the answer of an rpcbind that refuses `program`. */
async function makingSense<T>(program: ServedProgram, read: () => Promise<T>): Promise<T> {
  try {
    return await read();
  } catch (error) {
    if (!(error instanceof RpcAddressError)) throw error;
    throw refusal(program, `rpcbind refuses it, and what it has registered makes no sense: ${error.message}`);
  }
}

/** Whether any server is at the address, whatever its program. Only a refused connection counts as no. */
async function isServed({ prog, vers, netid, at }: ServedProgram): Promise<boolean> {
  const name = `program ${prog} version ${vers}`;
  const ping: Procedure<void, void> = { name, prog, vers, proc: 0, args: voidCodec, result: voidCodec };
  const client = serviceClient(netid, at, { timeoutMs: PING_TIMEOUT_MS });
  try {
    await client.call(ping, undefined);
    return true;
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    return !(error instanceof RpcTransportError && error.code === "CONNECT_FAILED");
  } finally {
    client.close();
  }
}

function refusal({ prog, vers, netid }: ServedProgram, problem: string): RpcBindingError {
  return new RpcBindingError(
    "REGISTRATION_REFUSED",
    `program ${prog} version ${vers} is not registered for ${netid}: ${problem}`,
  );
}

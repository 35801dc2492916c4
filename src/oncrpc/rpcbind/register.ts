import { closing } from "../../base/closing.ts";
import { TaskChain } from "../../base/task-chain.ts";
import { RpcAddressError, RpcBindingError } from "../errors.ts";
import { REGISTRATION_TIMEOUT_MS } from "../policy.ts";
import { connectRpcbind, type RpcbindAddress } from "./connect-rpcbind.ts";
import { addressFor, addressMismatch } from "./netid.ts";
import { probeServer } from "./probe-server.ts";
import type { BoundProgram, Registration } from "./registration.ts";
import type { RpcbindClient } from "./rpcbind-client.ts";
import { parseUniversalAddress, type ServiceAddress, toUniversalAddress } from "./universal-address.ts";

/** A program that this process serves, with its address. */
export interface ServedProgram extends BoundProgram {
  readonly at: ServiceAddress;
}

/** The registrations made by one call of {@link registerWithRpcbind}. */
export interface RpcbindRegistration {
  /**
   * Removes the registrations, except those that a newer server has taken over. Call it before closing the
   * server: rpcbind cannot distinguish this server from another process that uses the same address. With
   * `node:cluster`, register and unregister in the primary.
   *
   * A port mapper that supports only version 2 removes a program version from all transports at once.
   *
   * @throws RpcTransportError if rpcbind cannot be reached
   * @throws RpcBindingError `REGISTRATION_REFUSED` if rpcbind denies this user
   */
  unregister(): Promise<void>;
  /** Calls `unregister()` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void>;
}

/**
 * This process's newest registration of each rpcbind entry. It keeps an old server from unregistering a successor that
 * has the same address.
 */
const newest = new Map<string, RpcbindRegistration>();

/** The programs that this process has registered, and has not begun to unregister. */
const live = new Map<RpcbindRegistration, readonly ServedProgram[]>();

/** Replacements take turns, so that none removes the entries that another is adding. */
const replacements = new TaskChain();

/**
 * Registers programs with an rpcbind, by default the local one, so that clients can find them by number.
 * Either all programs are registered or none. A stale registration of a server that has stopped is replaced.
 *
 * @throws RpcAddressError if an address in `programs` is invalid
 * @throws RpcTransportError if rpcbind cannot be reached
 * @throws RpcBindingError `REGISTRATION_REFUSED` if an address does not match its netid, a running server has
 *   registered one of the programs, or rpcbind denies this user
 */
export async function registerWithRpcbind(
  programs: readonly ServedProgram[],
  rpcbind: RpcbindAddress = {},
): Promise<RpcbindRegistration> {
  for (const program of programs) checkedAddress(program);
  await withRpcbind(rpcbind, (client) => registerAll(programs, client));

  const keyOf = ({ prog, vers, netid }: BoundProgram): string =>
    JSON.stringify([rpcbind.host, rpcbind.port, rpcbind.socketPath, prog, vers, netid]);
  const isNewest = (program: BoundProgram): boolean => newest.get(keyOf(program)) === registration;
  const registration: RpcbindRegistration = {
    [Symbol.asyncDispose]: () => registration.unregister(),
    unregister: () => {
      live.delete(registration);
      return withRpcbind(rpcbind, async (client) => {
        const entries = await client.dump();
        const own = programs.filter(
          (program) => isNewest(program) && entries.some((entry) => isEntryOf(program, entry)),
        );
        const results = await Promise.all(own.map((program) => client.unset(program)));
        // If an UNSET returned false, check which entries really remain. In port mapper version 2, the first UNSET
        // removes all transports, so later calls return false too.
        const left = results.includes(false) ? await client.dump() : [];
        const refused = own.find((program) => left.some((entry) => isEntryOf(program, entry)));
        if (refused !== undefined)
          throw refusal(refused, "its registration belongs to another user", "unregister");
        for (const program of programs.filter(isNewest)) newest.delete(keyOf(program));
      });
    },
  };
  live.set(registration, programs);
  for (const program of programs) newest.set(keyOf(program), registration);
  return registration;
}

/**
 * Like {@link registerWithRpcbind}, but first removes the programs' earlier entries, even if their servers still run.
 * This process's entries for other transports stay, and so do the entries of other users.
 */
export function replaceRegistrations(
  programs: readonly ServedProgram[],
  rpcbind: RpcbindAddress,
): Promise<RpcbindRegistration> {
  return replacements.run(async () => {
    await withRpcbind(rpcbind, async (client) => {
      for (const program of programs) await unsetPredecessors(program, client);
    });
    return registerWithRpcbind(programs, rpcbind);
  });
}

async function unsetPredecessors({ prog, vers, netid }: BoundProgram, rpcbind: RpcbindClient): Promise<void> {
  const isSameVersion = (other: BoundProgram): boolean => other.prog === prog && other.vers === vers;
  const kept = [...live.values()].flat().filter((own) => isSameVersion(own) && own.netid !== netid);
  if (kept.length === 0) {
    await rpcbind.unset({ prog, vers });
    return;
  }
  for (const entry of (await rpcbind.dump()).filter(isSameVersion))
    if (!kept.some((own) => isEntryOf(own, entry))) await unsetTransport(entry, rpcbind);
}

/**
 * Returns the universal address under which a program can be registered. The standard rpcbind accepts an
 * address of the wrong family, and clients then fail with "Unknown host".
 */
export function checkedAddress(program: ServedProgram): string {
  const at = addressFor(program.netid, program.at);
  const address = toUniversalAddress(at);
  const mismatch = addressMismatch(program.netid, at);
  if (mismatch !== undefined) throw refusal(program, mismatch);
  return address;
}

function isEntryOf({ prog, vers, netid, at }: ServedProgram, entry: Registration): boolean {
  if (entry.prog !== prog || entry.vers !== vers || entry.netid !== netid) return false;
  if (entry.address === toUniversalAddress(addressFor(netid, at))) return true;
  // A version 2 port mapper stores neither the host nor the owner, so match its entries by port alone.
  return (
    entry.owner === "unknown" &&
    "port" in at &&
    entry.address === toUniversalAddress({ host: "0.0.0.0", port: at.port })
  );
}

async function registerAll(programs: readonly ServedProgram[], rpcbind: RpcbindClient): Promise<void> {
  // List the existing entries, so that a rollback keeps them. SET also succeeds if an identical entry exists, for
  // example from another cluster worker.
  const existing = programs.length > 1 ? await rpcbind.dump().catch(() => []) : [];
  // Register UDP first. `node:cluster` workers share TCP ports but may have different UDP ports, so if two start
  // together, the loser fails before it touches the shared TCP entry.
  const isUdp = ({ netid }: ServedProgram): boolean => netid.startsWith("udp");
  const udpFirst = [...programs.filter(isUdp), ...programs.filter((program) => !isUdp(program))];
  const done: ServedProgram[] = [];
  try {
    for (const program of udpFirst) {
      await register(program, rpcbind);
      if (!existing.some((entry) => isEntryOf(program, entry))) done.push(program);
    }
  } catch (error) {
    // Report the original error even if the rollback fails too.
    for (const program of done) await unsetTransport(program, rpcbind).catch(() => {});
    throw error;
  }
}

/** Removes one entry. A version 2 port mapper removes the other transport too (RFC 1833 §3.2), so that is restored. */
async function unsetTransport(program: BoundProgram, rpcbind: RpcbindClient): Promise<boolean> {
  const isSibling = ({ prog, vers, netid, owner }: Registration): boolean =>
    prog === program.prog && vers === program.vers && netid !== program.netid && owner === "unknown";
  const siblings = (await rpcbind.dump().catch(() => [])).filter(isSibling);
  if (!(await rpcbind.unset(program))) return false;
  if (siblings.length > 0 && !(await rpcbind.dump()).some(isSibling))
    for (const sibling of siblings) await rpcbind.set(sibling);
  return true;
}

async function withRpcbind<T>(
  address: RpcbindAddress,
  run: (client: RpcbindClient) => Promise<T>,
): Promise<T> {
  await using client = closing(await connectRpcbind(address, { timeoutMs: REGISTRATION_TIMEOUT_MS }));
  return await run(client);
}

async function register(program: ServedProgram, rpcbind: RpcbindClient): Promise<void> {
  const registration = { ...program, address: checkedAddress(program) };
  if (await rpcbind.set(registration)) return;
  const { prog, vers, netid } = program;
  const present = await refusingBadAddress(program, async () => {
    const all = await rpcbind.dump();
    const found = all.find((one) => one.prog === prog && one.vers === vers && one.netid === netid);
    return found && { address: found.address, at: parseUniversalAddress(found.address) };
  });
  if (present === undefined) throw refusal(program, "rpcbind rejected the request");
  const other = overlaps(program.at, present.at) ? "gone" : await probeServer(program, present.at);
  if (other !== "gone") {
    const state = other === "silent" ? "is still running but does not respond" : "is still running";
    const advice = "stop it, remove the entry with rpcinfo -d, or pass replaceRegistration: true to serveRpc";
    throw refusal(program, `another server is registered at ${present.address} and ${state}; ${advice}`);
  }
  if (!(await unsetTransport(program, rpcbind)) || !(await rpcbind.set(registration)))
    throw refusal(
      program,
      `another user owns a stale registration at ${present.address}; remove it as root with rpcinfo -d`,
    );
}

/** Runs `read`, and converts an invalid address in rpcbind's reply to a `REGISTRATION_REFUSED` error. */
async function refusingBadAddress<T>(program: ServedProgram, read: () => Promise<T>): Promise<T> {
  try {
    return await read();
  } catch (error) {
    if (!(error instanceof RpcAddressError)) throw error;
    throw refusal(program, `rpcbind rejected the request, and lists an invalid address: ${error.message}`);
  }
}

/** Whether two addresses have the same port and one is a wildcard, so that two servers cannot listen on them. */
function overlaps(one: ServiceAddress, other: ServiceAddress): boolean {
  if (!("port" in one && "port" in other) || one.port !== other.port) return false;
  return [one.host, other.host].some((host) => host === "0.0.0.0" || host === "::");
}

function refusal(
  { prog, vers, netid }: ServedProgram,
  problem: string,
  action: "register" | "unregister" = "register",
): RpcBindingError {
  return new RpcBindingError(
    "REGISTRATION_REFUSED",
    `cannot ${action} program ${prog} version ${vers} for ${netid}: ${problem}`,
  );
}

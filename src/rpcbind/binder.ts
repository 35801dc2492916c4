import { networkInterfaces } from "node:os";
import { logFor } from "../base/debug-log.ts";
import { RPCBPROG } from "../oncrpc/gen/rpcbind.ts";
import {
  AcceptStat,
  AuthStat,
  type BoundProgram,
  type CallContext,
  CallRefusal,
  parseUniversalAddress,
} from "../oncrpc/index.ts";
import { transportOf } from "../oncrpc/rpcbind/netid.ts";
import type { RpcbindVersion } from "../oncrpc/rpcbind/version-fallback.ts";
import { mayForward } from "./access.ts";
import { CallForwarder, type ForwardedCall, refusalOf } from "./call-passing.ts";
import { type Caller, callerOf } from "./caller.ts";
import type { CallerIdentity } from "./caller-identity.ts";
import { mergedAddress } from "./merged-address.ts";
import { type Owner, SUPERUSER_NAME } from "./owner.ts";
import type { Entry, Registry } from "./registry.ts";
import { Statistics } from "./statistics.ts";

const log = logFor("rpcbind");

export interface BinderOptions {
  readonly registry: Registry;
  readonly identity: CallerIdentity;
  /** Whether to forward calls from other machines as well as local calls. */
  readonly remoteCalls: boolean;
}

/** The first unprivileged port. Only the superuser may register a lower port. */
const FIRST_UNPRIVILEGED_PORT = 1024;

/** The result of a forwarded call. */
export interface ForwardResult {
  readonly entry: Entry;
  /** The program's address, as the caller can reach it. */
  readonly address: string;
  readonly results: Uint8Array;
}

/** Implements registration, lookup and call forwarding for all versions of the rpcbind protocol. */
export class Binder {
  readonly statistics: Statistics = new Statistics();
  readonly registry: Registry;
  private readonly identity: CallerIdentity;
  private readonly remoteCalls: boolean;
  private readonly passing = new CallForwarder();

  constructor({ registry, identity, remoteCalls }: BinderOptions) {
    this.registry = registry;
    this.identity = identity;
    this.remoteCalls = remoteCalls;
  }

  /**
   * Registers a program, and returns whether that succeeded.
   * @param claim  the unverified owner in the call's arguments
   */
  async set(
    version: RpcbindVersion,
    registration: BoundProgram & { readonly address: string },
    claim: string,
    context: CallContext,
  ): Promise<boolean> {
    const owner = await this.identity.ownerOf(context, claim);
    const isDone = mayServeAt(registration.address, owner) && this.registry.set({ ...registration, owner });
    if (isDone) this.statistics.of(version).registered();
    log("%o is %s for %o", registration, isDone ? "registered" : "not registered", owner);
    return isDone;
  }

  /**
   * Unregisters a program, and returns whether that succeeded on every transport.
   * @param netids  the transports, or undefined for all. Each listed transport succeeds or fails independently
   */
  async unset(
    version: RpcbindVersion,
    { prog, vers, netids }: { prog: number; vers: number; netids: readonly string[] | undefined },
    claim: string,
    context: CallContext,
  ): Promise<boolean> {
    const owner = await this.identity.ownerOf(context, claim);
    const isDone = (netids ?? [undefined])
      .map((netid) => this.registry.unset({ prog, vers, netid }, owner))
      .every((isRemoved) => isRemoved);
    if (isDone) this.statistics.of(version).unregistered();
    log("%d version %d is %s for %o", prog, vers, isDone ? "unregistered" : "not unregistered", owner);
    return isDone;
  }

  /**
   * Looks up the universal address at which the caller can reach a program.
   * @param hint  the universal address at which the caller reached rpcbind, if the call includes it
   * @returns the address, or an empty string if the program is not registered or the caller cannot reach it
   */
  lookUp(
    version: RpcbindVersion,
    program: BoundProgram,
    hint: string,
    caller: Caller,
    isExact = false,
  ): string {
    const { registry } = this;
    const entry = isExact ? registry.findExact(program) : registry.find(program);
    const address = (entry === undefined ? undefined : addressFor(entry, hint, caller)) ?? "";
    this.statistics.of(version).lookedUp(program, address !== "");
    return address;
  }

  /** The entries of a program on all transports of the caller's family, with addresses for the caller. */
  lookUpAll(prog: number, vers: number, hint: string, caller: Caller): Entry[] {
    const family = transportOf(caller.netid)?.family;
    const found = this.registry.list().flatMap((entry) => {
      if (entry.prog !== prog || entry.vers !== vers || transportOf(entry.netid)?.family !== family)
        return [];
      const address = addressFor(entry, hint, caller);
      return address === undefined ? [] : [{ ...entry, address }];
    });
    // Count one lookup on the caller's transport, as the standard rpcbind does.
    this.statistics.of(4).lookedUp({ prog, vers, netid: caller.netid }, found.length > 0);
    return found;
  }

  /**
   * Forwards a call to a registered program, over the transport on which it arrived.
   * @param isIndirect  whether a failure gets an error reply, as with INDIRECT. Otherwise it gets no reply
   */
  async forward(
    version: RpcbindVersion,
    call: ForwardedCall,
    context: CallContext,
    isIndirect: boolean,
  ): Promise<ForwardResult> {
    try {
      return await this.tryToForward(version, call, callerOf(context), isIndirect);
    } catch (error) {
      if (!isIndirect) context.noReply();
      throw refusalOf(error);
    }
  }

  private async tryToForward(
    version: RpcbindVersion,
    call: ForwardedCall,
    caller: Caller,
    isIndirect: boolean,
  ): Promise<ForwardResult> {
    if (!mayForward(caller, call, this.remoteCalls)) {
      throw new CallRefusal("this call may not be forwarded", { authStat: AuthStat.AUTH_TOOWEAK });
    }
    const { prog, vers, proc } = call;
    const program = { prog, vers, netid: caller.netid };
    const entry = this.registry.findExact(program);
    this.statistics.of(version).forwarded(program, proc, entry !== undefined, isIndirect);
    if (entry === undefined) {
      const mismatchInfo = this.registry.versions(program);
      if (mismatchInfo === undefined)
        throw new CallRefusal("not registered", { acceptStat: AcceptStat.PROG_UNAVAIL });
      throw new CallRefusal("other versions", { acceptStat: AcceptStat.PROG_MISMATCH, mismatchInfo });
    }
    const address = addressFor(entry, "", caller);
    // Refuse to forward to a program that the caller could not reach directly. rpcbind itself is exempt, because the
    // caller has already reached it.
    if (address === undefined && prog !== RPCBPROG)
      throw new CallRefusal("the program listens only on loopback", { acceptStat: AcceptStat.PROG_UNAVAIL });
    return { entry, address: address ?? entry.address, results: await this.passing.pass(entry, call) };
  }
}

function mayServeAt(address: string, owner: Owner): boolean {
  if (address === "" || owner.name === SUPERUSER_NAME) return true;
  const port = portOf(address);
  return port === undefined || port >= FIRST_UNPRIVILEGED_PORT;
}

/** Returns the port of a universal address, or undefined if the address is a path or is invalid. */
export function portOf(address: string): number | undefined {
  try {
    const service = parseUniversalAddress(address);
    return "port" in service ? service.port : undefined;
  } catch {
    return undefined;
  }
}

function addressFor(entry: Entry, hint: string, caller: Caller): string | undefined {
  if (transportOf(entry.netid) === undefined) return entry.address;
  const interfaces = Object.values(networkInterfaces()).flatMap((list) => list ?? []);
  return mergedAddress(entry.address, { host: caller.address?.host, hint }, interfaces);
}

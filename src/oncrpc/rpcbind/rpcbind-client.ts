/*
 * This folder implements the client's side of rpcbind (RFC 1833): looking up, registering and discovering programs.
 * Start reading at `RpcbindClient` in this file.
 */

import { isIP } from "node:net";
import { checkOptions, type OptionNames } from "../../base/options.ts";
import { decodeXdr, encodeXdr, XdrError } from "../../xdr/index.ts";
import { plainIp } from "../address.ts";
import { RpcProtocolError } from "../errors.ts";
import {
  PMAP_IPPROTO_TCP,
  PMAP_IPPROTO_UDP,
  type Pmap,
  PmapV2Client,
  type Rpcb,
  type RpcblistPtr,
  type RpcbRmtcallargs,
  type RpcbRmtcallres,
  RpcbV3Client,
  RpcbV4Client,
} from "../gen/rpcbind.ts";
import { withRpcDefaults } from "../message/leniency.ts";
import type { CallOptions, Procedure, RpcCaller } from "../procedure.ts";
import { RpcUdpClient } from "../udp/udp-client.ts";
import { listOf } from "./linked-list.ts";
import type { BoundProgram, PassedReply, Registration, TransportAddress } from "./registration.ts";
import { type RpcbindStatistics, statisticsOf } from "./rpcbind-statistics.ts";
import { parseUniversalAddress, toUniversalAddress } from "./universal-address.ts";
import { OLDEST_FIRST, type RpcbindVersion, VersionFallback } from "./version-fallback.ts";

const PROTOCOLS: Readonly<Record<string, number>> = { tcp: PMAP_IPPROTO_TCP, udp: PMAP_IPPROTO_UDP };
/** Placeholders for the host and the owner, which protocol version 2 does not report. */
const ANY_HOST = "0.0.0.0";
const UNKNOWN_OWNER = "unknown";

export interface RpcbindClientOptions {
  /**
   * The owner to claim when registering. rpcbind prefers the identity that it can verify. Default: the user
   * ID.
   */
  readonly owner?: string | undefined;
  /** The protocol versions to use. Default: 2, 3 and 4. */
  readonly versions?: readonly RpcbindVersion[] | undefined;
}

export const RPCBIND_CLIENT_NAMES: OptionNames<RpcbindClientOptions> = { owner: "value", versions: "value" };

/**
 * A client for rpcbind and the older port mapper (RFC 1833). It tries protocol version 4, then 3, then 2.
 *
 * Most results depend on the transport of the call. For example, `getAddr` over TCP finds only TCP programs
 * (RFC 1833 §2.2.1).
 *
 * All methods reject with the errors of `RpcCaller.call`. If the server supports no version that has the
 * procedure, the error is an `RpcAcceptedError` with the code `PROG_MISMATCH` or `PROC_UNAVAIL`. If rpcbind
 * denies the caller, it is an `RpcDeniedError`. Returned addresses are not validated, except that an invalid
 * port from version 2 causes an `RpcAddressError`.
 */
export class RpcbindClient {
  private readonly owner: string;
  private readonly caller: RpcCaller;
  private readonly v2: PmapV2Client;
  private readonly v3: RpcbV3Client;
  private readonly v4: RpcbV4Client;
  private readonly versions: VersionFallback;

  /** @param caller  a client connected to rpcbind over any transport; this class does not close it */
  constructor(caller: RpcCaller, options: RpcbindClientOptions = {}) {
    checkOptions(options, RPCBIND_CLIENT_NAMES);
    this.owner = options.owner ?? String(process.getuid?.() ?? UNKNOWN_OWNER);
    this.caller = caller;
    this.versions = new VersionFallback(options.versions);
    this.v2 = new PmapV2Client(caller);
    this.v3 = new RpcbV3Client(caller);
    this.v4 = new RpcbV4Client(caller);
  }

  /**
   * Registers a program that runs on the same machine as rpcbind. Version 2 supports only `tcp` and `udp`.
   *
   * @returns false if the program is already registered at another address, or rpcbind rejects the request
   * @throws RpcAddressError if the address is not a universal address
   */
  async set(
    registration: BoundProgram & { readonly address: string },
    options?: CallOptions,
  ): Promise<boolean> {
    const { address } = registration;
    const service = parseUniversalAddress(address);
    const args = this.rpcb(registration, address);
    const port = "port" in service ? service.port : undefined;
    const pmap = port === undefined ? undefined : pmapOf(registration, port);
    return this.versions.first({
      4: () => this.v4.set(args, options),
      3: () => this.v3.set(args, options),
      ...(pmap === undefined ? {} : { 2: () => this.v2.set(pmap, options) }),
    });
  }

  /**
   * Unregisters a program version from one transport, or from all transports if `netid` is omitted. Version 2
   * always removes it from all transports.
   *
   * @returns false if another user owns the registration. Most servers return true if none existed.
   */
  unset(
    program: Omit<BoundProgram, "netid"> & { readonly netid?: string },
    options?: CallOptions,
  ): Promise<boolean> {
    const { prog, vers, netid = "" } = program;
    const args = this.rpcb({ prog, vers, netid }, "");
    return this.versions.first({
      4: () => this.v4.unset(args, options),
      3: () => this.v3.unset(args, options),
      2: () => this.v2.unset({ prog, vers, prot: 0, port: 0 }, options),
    });
  }

  /**
   * Looks up a program on the transport of this call. Only version 2 uses `netid`.
   *
   * @returns the universal address, or undefined if the program is not registered. If only another version is
   *   registered, returns that version's address, where a call reports the supported versions.
   */
  async getAddr(program: BoundProgram, options?: CallOptions): Promise<string | undefined> {
    const args = this.rpcb(program, calledAddress(this.caller));
    const pmap = pmapOf(program, 0);
    const address = await this.versions.first({
      4: () => this.v4.getaddr(args, options),
      3: () => this.v3.getaddr(args, options),
      ...(pmap === undefined ? {} : { 2: () => this.portAddress(pmap, options) }),
    });
    return address === "" ? undefined : address;
  }

  /** Like {@link getAddr}, but only finds the exact program version. Requires protocol version 4. */
  async getVersAddr(program: BoundProgram, options?: CallOptions): Promise<string | undefined> {
    const args = this.rpcb(program, calledAddress(this.caller));
    const address = await this.versions.first({ 4: () => this.v4.getversaddr(args, options) });
    return address === "" ? undefined : address;
  }

  /**
   * Returns the addresses of one program version on all transports in this call's address family. For
   * example, a call over IPv4 returns the `tcp` and `udp` addresses. Requires protocol version 4.
   */
  async getAddrList(
    program: Pick<BoundProgram, "prog" | "vers">,
    options?: CallOptions,
  ): Promise<TransportAddress[]> {
    const args = this.rpcb({ ...program, netid: "" }, "");
    const list = await this.versions.first({ 4: () => this.v4.getaddrlist(args, options) });
    return listOf(
      list,
      ({ rpcbEntryMap: entry }) => ({
        address: entry.rMaddr,
        netid: entry.rNcNetid,
        semantics: entry.rNcSemantics,
        family: entry.rNcProtofmly,
        protocol: entry.rNcProto,
      }),
      (link) => link.rpcbEntryNext,
    );
  }

  /**
   * Looks up a program's port for `netid`, regardless of the transport that this client uses.
   * @returns undefined if the program is not registered, or its address has no port
   * @throws RpcAddressError if rpcbind returns an invalid address or port
   */
  async getPort(program: BoundProgram, options?: CallOptions): Promise<number | undefined> {
    const pmap = pmapOf(program, 0);
    const list = () => this.listedAddress(program, options);
    const calls = pmap === undefined ? { 3: list } : { 2: () => this.portAddress(pmap, options), 3: list };
    const address = await this.versions.first<string>(calls, OLDEST_FIRST);
    if (address === "") return undefined;
    const service = parseUniversalAddress(address);
    return "port" in service ? service.port : undefined;
  }

  /** Returns all registrations, in the order in which rpcbind lists them. */
  dump(options?: CallOptions): Promise<Registration[]> {
    return this.versions.first({
      4: async () => registrationsOf(await this.v4.dump(options)),
      3: async () => registrationsOf(await this.v3.dump(options)),
      2: () => this.dumpPorts(options),
    });
  }

  /**
   * Calls a procedure through rpcbind, which forwards it to a local program over UDP. A failed call gets no
   * reply, and therefore rejects with `RpcTimeoutError`.
   */
  callIt<Args, Result>(
    procedure: Procedure<Args, Result>,
    args: Args,
    options?: CallOptions,
  ): Promise<PassedReply<Result>> {
    const call = passedCall(procedure, args);
    return this.versions.first({
      4: async () => passedReply(procedure, await this.v4.bcast(call, options)),
      3: async () => passedReply(procedure, await this.v3.callit(call, options)),
      2: async () => {
        const { port, res } = await this.v2.callit(call, options);
        return { address: addressOfPort(port), result: passedResult(procedure, res) };
      },
    });
  }

  /** Like {@link callIt}, but a failed call rejects with `RpcAcceptedError`. Requires protocol version 4. */
  async indirect<Args, Result>(
    procedure: Procedure<Args, Result>,
    args: Args,
    options?: CallOptions,
  ): Promise<PassedReply<Result>> {
    // There is no version fallback here, because a PROG_MISMATCH may come from the called program instead of rpcbind.
    return passedReply(procedure, await this.v4.indirect(passedCall(procedure, args), options));
  }

  /** Returns the time on rpcbind's machine, with a resolution of one second. */
  async getTime(options?: CallOptions): Promise<Date> {
    const seconds = await this.versions.first({
      4: () => this.v4.gettime(options),
      3: () => this.v3.gettime(options),
    });
    return new Date(seconds * 1000);
  }

  /**
   * Converts a universal address to the server's `struct sockaddr` for the transport of this call.
   * @returns an empty array if the address is invalid for that transport
   */
  async uaddr2taddr(address: string, options?: CallOptions): Promise<Uint8Array> {
    const { buf } = await this.versions.first({
      4: () => this.v4.uaddr2taddr(address, options),
      3: () => this.v3.uaddr2taddr(address, options),
    });
    return buf;
  }

  /**
   * Converts a `struct sockaddr` to a universal address.
   * @returns undefined if `address` is invalid for the transport of this call
   */
  async taddr2uaddr(address: Uint8Array, options?: CallOptions): Promise<string | undefined> {
    const netbuf = { maxlen: address.length, buf: address };
    const found = await this.versions.first({
      4: () => this.v4.taddr2uaddr(netbuf, options),
      3: () => this.v3.taddr2uaddr(netbuf, options),
    });
    return found === "" ? undefined : found;
  }

  /** Returns rpcbind's request counts since it started. Requires protocol version 4. */
  async getStat(options?: CallOptions): Promise<RpcbindStatistics> {
    return statisticsOf(await this.versions.first({ 4: () => this.v4.getstat(options) }));
  }

  private rpcb({ prog, vers, netid }: BoundProgram, address: string): Rpcb {
    return { rProg: prog, rVers: vers, rNetid: netid, rAddr: address, rOwner: this.owner };
  }

  private async portAddress(pmap: Pmap, options: CallOptions | undefined): Promise<string> {
    const port = await this.v2.getport(pmap, options);
    return port === 0 ? "" : addressOfPort(port);
  }

  private async listedAddress(
    { prog, vers, netid }: BoundProgram,
    options: CallOptions | undefined,
  ): Promise<string> {
    const all = (await this.dump(options)).filter((one) => one.prog === prog && one.netid === netid);
    return (all.find((one) => one.vers === vers) ?? all.at(-1))?.address ?? "";
  }

  private async dumpPorts(options: CallOptions | undefined): Promise<Registration[]> {
    return listOf(
      await this.v2.dump(options),
      ({ map: { prog, vers, prot, port } }) => ({
        prog,
        vers,
        netid: Object.keys(PROTOCOLS).find((netid) => PROTOCOLS[netid] === prot) ?? String(prot),
        address: addressOfPort(port),
        owner: UNKNOWN_OWNER,
      }),
      (link) => link.next,
    );
  }
}

/**
 * Returns the `r_addr` of a lookup. Over UDP, it is the address that is called, as in libtirpc. `rpcbind-ts` sends no
 * datagram that is larger than its call, and a call without an address can be smaller than an IPv6 reply.
 */
function calledAddress(caller: RpcCaller): string {
  const server = caller instanceof RpcUdpClient ? caller.serverAddress : undefined;
  if (server === undefined || isIP(server.host) === 0) return "";
  // The zone of a link-local address, such as `%eth0`, has a meaning only on this machine.
  return toUniversalAddress({ host: plainIp(server.host).replace(/%.*/, ""), port: server.port });
}

/** Converts a program to a version 2 mapping. Returns undefined unless its netid is `tcp` or `udp`. */
function pmapOf({ prog, vers, netid }: BoundProgram, port: number): Pmap | undefined {
  const prot = PROTOCOLS[netid];
  return prot === undefined ? undefined : { prog, vers, prot, port };
}

function addressOfPort(port: number): string {
  return toUniversalAddress({ host: ANY_HOST, port });
}

function registrationsOf(head: RpcblistPtr): Registration[] {
  return listOf(
    head,
    ({ rpcbMap: map }) => ({
      prog: map.rProg,
      vers: map.rVers,
      netid: map.rNetid,
      address: map.rAddr,
      owner: map.rOwner,
    }),
    (link) => link.rpcbNext,
  );
}

function passedCall<Args>(procedure: Procedure<Args, unknown>, args: Args): RpcbRmtcallargs {
  const { prog, vers, proc } = procedure;
  return { prog, vers, proc, args: encodeXdr(procedure.args, args) };
}

function passedReply<Args, Result>(
  procedure: Procedure<Args, Result>,
  { addr, results }: RpcbRmtcallres,
): PassedReply<Result> {
  return { address: addr, result: passedResult(procedure, results) };
}

function passedResult<Args, Result>(procedure: Procedure<Args, Result>, bytes: Uint8Array): Result {
  try {
    return decodeXdr(procedure.result, bytes, withRpcDefaults());
  } catch (error) {
    if (!(error instanceof XdrError)) throw error;
    throw new RpcProtocolError("BAD_REPLY", `${procedure.name}: ${error.message}`, error);
  }
}

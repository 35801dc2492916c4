import { decodeXdr, encodeXdr, XdrError } from "../../xdr/index.ts";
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
import type { CallOptions, Procedure, RpcCaller } from "../procedure.ts";
import { listOf } from "./linked-list.ts";
import type { BoundProgram, PassedReply, Registration, TransportAddress } from "./registration.ts";
import { type RpcbindStatistics, statisticsOf } from "./rpcbind-statistics.ts";
import { parseUniversalAddress, toUniversalAddress } from "./universal-address.ts";
import { OLDEST_FIRST, type RpcbindVersion, VersionFallback } from "./version-fallback.ts";

const PROTOCOLS: Readonly<Record<string, number>> = { tcp: PMAP_IPPROTO_TCP, udp: PMAP_IPPROTO_UDP };
/** What the port mapper does not tell. */
const ANY_HOST = "0.0.0.0";
const UNKNOWN_OWNER = "unknown";

export interface RpcbindClientOptions {
  /**
   * Who the program claims to be when it registers; rpcbind goes by what it knows itself. Default: the user
   * id.
   */
  readonly owner?: string;
  /** The versions to ask in. Default: all, 2 to 4. */
  readonly versions?: readonly RpcbindVersion[];
}

/**
 * Asks an rpcbind, or a port mapper, for the addresses of programs (RFC 1833): in version 4, or else 3, or
 * else 2.
 *
 * It is the transport of the call that decides what most answers are about: over TCP, `getAddr` finds
 * programs that are served over TCP, and nothing else (RFC 1833 §2.2.1).
 *
 * All methods reject as `RpcCaller.call` does: with `RpcAcceptedError` `PROG_MISMATCH` or `PROC_UNAVAIL` when
 * none of the versions that have such a procedure is served, and with `RpcDeniedError` when rpcbind denies
 * the caller. Addresses are returned unchecked and may be invalid; an invalid port from a port mapper is an
 * `RpcAddressError`.
 */
export class RpcbindClient {
  private readonly owner: string;
  private readonly v2: PmapV2Client;
  private readonly v3: RpcbV3Client;
  private readonly v4: RpcbV4Client;
  private readonly versions: VersionFallback;

  /** @param caller  a client of rpcbind, over any transport; the owner of it closes it */
  constructor(caller: RpcCaller, options: RpcbindClientOptions = {}) {
    this.owner = options.owner ?? String(process.getuid?.() ?? UNKNOWN_OWNER);
    this.versions = new VersionFallback(options.versions);
    this.v2 = new PmapV2Client(caller);
    this.v3 = new RpcbV3Client(caller);
    this.v4 = new RpcbV4Client(caller);
  }

  /**
   * Registers a program that is served on the machine of rpcbind. The port mapper only takes `tcp` and `udp`.
   *
   * @returns false: it is registered already, at another address; or rpcbind does not let the caller register
   *   it
   * @throws RpcAddressError when the address is no universal address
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
   * Unregisters a program version on one transport, or on all if `netid` is omitted. The port mapper always
   * unregisters on all.
   *
   * @returns false: they belong to another owner. Most rpcbinds report success if there were none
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
   * Finds a program on the transport of this call; `netid` is heeded by the port mapper alone.
   *
   * @returns its universal address, or that of another version of it where this one is not registered, so
   *   that calling it tells which versions there are; undefined when there is none
   */
  async getAddr(program: BoundProgram, options?: CallOptions): Promise<string | undefined> {
    const args = this.rpcb(program, "");
    const pmap = pmapOf(program, 0);
    const address = await this.versions.first({
      4: () => this.v4.getaddr(args, options),
      3: () => this.v3.getaddr(args, options),
      ...(pmap === undefined ? {} : { 2: () => this.portAddress(pmap, options) }),
    });
    return address === "" ? undefined : address;
  }

  /** The same, for exactly this version. Only version 4 has it. */
  async getVersAddr(program: BoundProgram, options?: CallOptions): Promise<string | undefined> {
    const args = this.rpcb(program, "");
    const address = await this.versions.first({ 4: () => this.v4.getversaddr(args, options) });
    return address === "" ? undefined : address;
  }

  /**
   * The addresses of exactly this version of a program, on all transports of the family of this call: over
   * IPv4, for example, those over TCP and UDP. Only version 4 has it.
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
   * The port of a program, over whatever transport this client calls.
   * @returns undefined when it is not registered, or not on a port
   * @throws RpcAddressError when rpcbind answers with an invalid address or port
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

  /** All registrations, in the order of rpcbind. */
  dump(options?: CallOptions): Promise<Registration[]> {
    return this.versions.first({
      4: async () => registrationsOf(await this.v4.dump(options)),
      3: async () => registrationsOf(await this.v3.dump(options)),
      2: () => this.dumpPorts(options),
    });
  }

  /**
   * Has rpcbind call a procedure of a program on its machine, over UDP. A failed call gets no reply, and so
   * ends in `RpcTimeoutError`.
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

  /** The same, but a failure is reported (`RpcAcceptedError`). Only version 4 has it. */
  async indirect<Args, Result>(
    procedure: Procedure<Args, Result>,
    args: Args,
    options?: CallOptions,
  ): Promise<PassedReply<Result>> {
    // A status such as PROG_MISMATCH may be the program's, and then says nothing of the versions of rpcbind.
    return passedReply(procedure, await this.v4.indirect(passedCall(procedure, args), options));
  }

  /** The time on the machine of rpcbind, to the second. */
  async getTime(options?: CallOptions): Promise<Date> {
    const seconds = await this.versions.first({
      4: () => this.v4.gettime(options),
      3: () => this.v3.gettime(options),
    });
    return new Date(seconds * 1000);
  }

  /**
   * A universal address as the system of rpcbind has it: a `struct sockaddr` of the transport of this call.
   * @returns 0 bytes if the address is invalid for that transport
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

  /** What was asked of this rpcbind since it started. Only version 4 has it. */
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

/** How the port mapper names a program; undefined when it cannot, since it is not over IPv4. */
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
    return decodeXdr(procedure.result, bytes);
  } catch (error) {
    if (!(error instanceof XdrError)) throw error;
    throw new RpcProtocolError("BAD_REPLY", `${procedure.name}: ${error.message}`, error);
  }
}

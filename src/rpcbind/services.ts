import { logFor } from "../base/debug-log.ts";
import {
  PMAP_IPPROTO_TCP,
  PMAP_IPPROTO_UDP,
  type Pmaplist,
  type PmapV2Handlers,
  pmapV2Service,
  type Rpcb,
  type RpcbEntryList,
  type Rpcblist,
  type RpcbRmtcallargs,
  type RpcbRmtcallres,
  type RpcbV3Handlers,
  type RpcbV4Handlers,
  rpcbV3Service,
  rpcbV4Service,
} from "../oncrpc/gen/rpcbind.ts";
import type { CallContext, RpcService } from "../oncrpc/index.ts";
import { AuthStat, CallRefusal } from "../oncrpc/index.ts";
import { linked } from "../oncrpc/rpcbind/linked-list.ts";
import { transportOf } from "../oncrpc/rpcbind/netid.ts";
import { toUniversalAddress } from "../oncrpc/rpcbind/universal-address.ts";
import { mayBeAnswered } from "./access.ts";
import { type Binder, portOf } from "./binder.ts";
import { callerOf } from "./caller.ts";
import { systemAddress, universalAddress } from "./system-address.ts";

const log = logFor("rpcbind");

const NETIDS: ReadonlyMap<number, string> = new Map([
  [PMAP_IPPROTO_TCP, "tcp"],
  [PMAP_IPPROTO_UDP, "udp"],
]);

/** The three versions of the binding protocol (RFC 1833). */
export function rpcbindServices(binder: Binder): RpcService[] {
  const services = [
    pmapV2Service(version2(binder)),
    rpcbV3Service(version3(binder)),
    rpcbV4Service(version4(binder)),
  ];
  return services.map((service) => counted(service, binder));
}

/** Counts the calls of each procedure, procedure 0 included. */
function counted(service: RpcService, { statistics }: Binder): RpcService {
  const counts = statistics.of(service.vers as 2 | 3 | 4);
  return {
    ...service,
    procedures: new Map(
      [...service.procedures].map(([proc, { procedure, handler }]) => [
        proc,
        {
          procedure,
          handler: (args: unknown, context: CallContext) => {
            counts.called(proc);
            log("%s of version %d from %s", procedure.name, service.vers, context.peer);
            return handler(args, context);
          },
        },
      ]),
    ),
  };
}

function version2(binder: Binder): PmapV2Handlers {
  return {
    null: () => undefined,
    set: async ({ prog, vers, prot, port }, context) => {
      const netid = NETIDS.get(prot);
      if (netid === undefined || port > 0xffff) return false;
      const address = toUniversalAddress({ host: "0.0.0.0", port });
      return binder.set(2, { prog, vers, netid, address }, "", context);
    },
    unset: ({ prog, vers }, context) =>
      binder.unset(2, { prog, vers, netids: [...NETIDS.values()] }, "", context),
    getport: ({ prog, vers, prot }, context) => {
      const netid = NETIDS.get(prot);
      if (netid === undefined) return 0;
      return portOf(binder.lookUp(2, { prog, vers, netid }, "", callerOf(context))) ?? 0;
    },
    dump: () => {
      const known = binder.registry.list().flatMap(({ prog, vers, netid, address }) => {
        const prot = [...NETIDS.keys()].find((one) => NETIDS.get(one) === netid);
        const port = portOf(address);
        return prot === undefined || port === undefined ? [] : [{ prog, vers, prot, port }];
      });
      return linked(known, (map, next: Pmaplist | null) => ({ map, next }));
    },
    callit: async (args, context) => {
      const { entry, results } = await binder.forward(2, args, context, false);
      return { port: portOf(entry.address) ?? 0, res: results };
    },
  };
}

function version3(binder: Binder): RpcbV3Handlers {
  return {
    ...commonHandlers(binder, 3),
    callit: (args, context) => forward(binder, 3, args, context, false),
  };
}

function version4(binder: Binder): RpcbV4Handlers {
  return {
    ...commonHandlers(binder, 4),
    bcast: (args, context) => forward(binder, 4, args, context, false),
    getversaddr: (args, context) => lookUp(binder, 4, args, context, true),
    indirect: (args, context) => forward(binder, 4, args, context, true),
    getaddrlist: ({ rProg, rVers, rAddr }, context) =>
      linked(
        binder.lookUpAll(rProg, rVers, rAddr, callerOf(context)),
        ({ netid, address }, rpcbEntryNext: RpcbEntryList | null) => {
          const { semantics, family, protocol } = transportOf(netid)!;
          const rpcbEntryMap = {
            rMaddr: address,
            rNcNetid: netid,
            rNcSemantics: semantics,
            rNcProtofmly: family,
            rNcProto: protocol,
          };
          return { rpcbEntryMap, rpcbEntryNext };
        },
      ),
    getstat: () => binder.statistics.toWire(),
  };
}

/** Returns the handlers that versions 3 and 4 share. */
function commonHandlers(binder: Binder, version: 3 | 4): Omit<RpcbV3Handlers, "callit"> {
  return {
    null: () => undefined,
    set: ({ rProg, rVers, rNetid, rAddr, rOwner }, context) =>
      binder.set(version, { prog: rProg, vers: rVers, netid: rNetid, address: rAddr }, rOwner, context),
    unset: ({ rProg, rVers, rNetid, rOwner }, context) => {
      const netids = rNetid === "" ? undefined : [rNetid];
      return binder.unset(version, { prog: rProg, vers: rVers, netids }, rOwner, context);
    },
    getaddr: (args, context) => lookUp(binder, version, args, context, false),
    dump: () =>
      linked(binder.registry.list(), ({ prog, vers, netid, address, owner }, rpcbNext: Rpcblist | null) => ({
        rpcbMap: { rProg: prog, rVers: vers, rNetid: netid, rAddr: address, rOwner: owner.name },
        rpcbNext,
      })),
    gettime: () => Math.floor(Date.now() / 1000),
    uaddr2taddr: (address, context) => {
      const buf = systemAddress(address, callerOf(context).netid);
      return { maxlen: buf.length, buf };
    },
    taddr2uaddr: ({ buf }, context) => universalAddress(buf, callerOf(context).netid),
  };
}

function lookUp(
  binder: Binder,
  version: 3 | 4,
  { rProg, rVers, rAddr }: Rpcb,
  context: CallContext,
  isExact: boolean,
): string {
  const caller = callerOf(context);
  const program = { prog: rProg, vers: rVers, netid: caller.netid };
  const address = binder.lookUp(version, program, rAddr, caller, isExact);
  // Compute the XDR size of the address: a four-byte length, the bytes and their padding (RFC 4506 §4.11).
  const resultBytes = 4 + Math.ceil(address.length / 4) * 4;
  if (mayBeAnswered(caller, context.argBytes.length, resultBytes)) return address;
  throw new CallRefusal("the reply would be larger than the call", { authStat: AuthStat.AUTH_TOOWEAK });
}

async function forward(
  binder: Binder,
  version: 3 | 4,
  args: RpcbRmtcallargs,
  context: CallContext,
  isIndirect: boolean,
): Promise<RpcbRmtcallres> {
  const { address, results } = await binder.forward(version, args, context, isIndirect);
  return { addr: address, results };
}

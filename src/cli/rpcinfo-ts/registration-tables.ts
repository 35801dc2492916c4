import { RPCB_TPI_CLTS, RPCB_TPI_COTS } from "../../oncrpc/gen/rpcbind.ts";
import type { Registration, TransportAddress } from "../../oncrpc/index.ts";
import { parseUniversalAddress } from "../../oncrpc/index.ts";
import type { ProgramNames } from "./program-names.ts";

/** Formats registrations with exactly the standard rpcinfo's spacing, because scripts parse the columns. */

const NOTHING = "No remote programs registered.\n";
const NO_NAME = "-";

/** Formats the output of plain `rpcinfo`, with one line per registration. */
export function fullTable(registrations: readonly Registration[], names: ProgramNames): string {
  if (registrations.length === 0) return NOTHING;
  const lines = registrations.map(({ prog, vers, netid, address, owner }) => {
    const service = names.nameOf(prog) ?? NO_NAME;
    return `${right(prog, 10)}${right(vers, 5)}    ${left(netid, 9)} ${left(address, 22)} ${left(service, 10)} ${owner}`;
  });
  return table("   program version netid     address                service    owner", lines);
}

/** Formats `rpcinfo -s`, with one line per program. Its versions and transports are listed newest first. */
export function shortTable(registrations: readonly Registration[], names: ProgramNames): string {
  if (registrations.length === 0) return NOTHING;
  const programs = [...new Set(registrations.map(({ prog }) => prog))];
  const lines = programs.map((prog) => {
    const own = registrations.filter((one) => one.prog === prog);
    const versions = newestFirst(own.map(({ vers }) => String(vers)));
    const netids = newestFirst(own.map(({ netid }) => netid));
    const service = names.nameOf(prog) ?? NO_NAME;
    return `${right(prog, 10)}  ${left(versions, 10)}${left(netids, 32)} ${left(service, 11)} ${own[0]!.owner}`;
  });
  return table("   program version(s) netid(s)                         service     owner", lines);
}

/** Formats `rpcinfo -p`, which lists the ports of IPv4 registrations. */
export function portTable(registrations: readonly Registration[], names: ProgramNames): string {
  if (registrations.length === 0) return NOTHING;
  const lines = registrations.map(({ prog, vers, netid, address }) => {
    const service = names.nameOf(prog);
    const columns = `${right(prog, 10)}${right(vers, 5)}${right(netid, 6)}${right(portOf(address), 7)}`;
    return service === undefined ? columns : `${columns}  ${service}`;
  });
  return table("   program vers proto   port  service", lines);
}

/** `rpcinfo -l`: the addresses of one program. */
export function addressTable(
  { prog, vers }: Pick<Registration, "prog" | "vers">,
  addresses: readonly TransportAddress[],
  names: ProgramNames,
): string {
  if (addresses.length === 0) return NOTHING;
  const lines = addresses.map(({ family, protocol, semantics, address }) => {
    const transport = `${family}/${protocol}/${className(semantics)} `;
    const service = names.nameOf(prog) ?? NO_NAME;
    return `${right(prog, 10)}${right(vers, 3)}    ${left(transport, 24)}${left(address, 24)} ${left(service, 13)}`;
  });
  return table("   program vers  tp_family/name/class    address\t\t  service", lines);
}

function className(semantics: number): string {
  if (semantics === RPCB_TPI_CLTS) return "clts";
  return semantics === RPCB_TPI_COTS ? "cots" : "cots_ord";
}

function portOf(address: string): number {
  const service = parseUniversalAddress(address);
  return "port" in service ? service.port : 0;
}

function newestFirst(values: readonly string[]): string {
  return [...new Set(values)].reverse().join();
}

function table(header: string, lines: readonly string[]): string {
  return `${[header, ...lines].join("\n")}\n`;
}

function left(value: string, width: number): string {
  return value.padEnd(width);
}

function right(value: string | number, width: number): string {
  return String(value).padStart(width);
}

import type { RpcbindStatistics, VersionStatistics } from "../../oncrpc/index.ts";
import { Proc } from "../../rpcbind/procedures.ts";
import type { ProgramNames } from "./program-names.ts";

/** Formats rpcbind's statistics with exactly the spacing of `rpcinfo -m`. */

const TAB = 8;
const PROCEDURES_2 = ["NULL", "SET", "UNSET", "GETPORT", "DUMP", "CALLIT"];
const PROCEDURES_3 = ["NULL", "SET", "UNSET", "GETADDR", "DUMP", "CALLIT", "TIME", "U2T", "T2U"];
const PROCEDURES_4 = [...PROCEDURES_3, "VERADDR", "INDRECT", "GETLIST", "GETSTAT"];
/** The number of procedures per line in the table for version 4. */
const LINE_4 = 9;

export function statisticsText(statistics: RpcbindStatistics, names: ProgramNames): string {
  const { 2: two, 3: three, 4: four } = statistics;
  const parts = [
    `PORTMAP (version 2) statistics\n${counts(two, PROCEDURES_2)}`,
    passedCalls("PMAP_RMTCALL", two, names),
    lookups("PMAP_GETPORT", two, names),
    `RPCBIND (version 3) statistics\n${counts(three, PROCEDURES_3)}`,
    passedCalls("RPCB_RMTCALL (version 3)", three, names),
    lookups("RPCB_GETADDR (version 3)", three, names),
    `RPCBIND (version 4) statistics\n${counts(four, PROCEDURES_4, LINE_4)}`,
    passedCalls("RPCB_RMTCALL (version 4)", four, names, true),
    lookups("RPCB_GETADDR (version 4)", four, names),
  ];
  return parts.filter((part) => part !== "").join("\n");
}

/** The names of the procedures and, below, how often each was called. */
function counts(
  statistics: VersionStatistics,
  procedures: readonly string[],
  perLine: number = procedures.length,
): string {
  let text = "";
  for (let from = 0; from < procedures.length; from += perLine) {
    const columns = procedures.slice(from, from + perLine).map((name, i) => ({
      name,
      count: countOf(statistics, from + i, procedures),
    }));
    const widthOf = ({ count }: { readonly count: string }): number =>
      TAB * (1 + Math.floor(count.length / TAB));
    text += `${columns.map((column) => column.name.padEnd(widthOf(column))).join("")}\n`;
    text += `${columns.map((column) => column.count.padEnd(widthOf(column))).join("")}\n`;
  }
  return text;
}

/** Formats a procedure's call count, as `successes/calls` if rpcbind counts its successes. */
function countOf(statistics: VersionStatistics, proc: number, procedures: readonly string[]): string {
  const { calls, set, unset } = statistics;
  const count = calls[proc] ?? 0;
  switch (proc) {
    case Proc.SET:
      return `${set}/${count}`;
    case Proc.UNSET:
      return `${unset}/${count}`;
    case Proc.GETADDR: {
      // In version 4, the GETADDR total includes GETADDRLIST calls.
      const lists = procedures === PROCEDURES_4 ? (calls[Proc.GETADDRLIST] ?? 0) : 0;
      return `${sum(statistics.lookups)}/${count + lists}`;
    }
    case Proc.CALLIT:
      return `${sum(statistics.passedCalls)}/${count}`;
    default:
      return String(count);
  }
}

function sum(rows: readonly { readonly success: number }[]): number {
  return rows.reduce((all, { success }) => all + success, 0);
}

/** Formats the table of address lookups, or returns an empty string if there were none. */
function lookups(title: string, { calls, lookups: rows }: VersionStatistics, names: ProgramNames): string {
  if (calls[Proc.GETADDR] === 0) return "";
  const lines = rows.map(
    ({ prog, vers, netid, success, failure }) =>
      `${program(prog, names)}${vers}\t${netid}\t  ${String(success).padEnd(12)}\t${failure}\n`,
  );
  return `${title} call statistics\nprog\t\tvers\tnetid\t  success\tfailure\n${lines.join("")}`;
}

/** Formats the table of forwarded calls (CALLIT, INDIRECT), or returns an empty string if there were none. */
function passedCalls(
  title: string,
  { calls, passedCalls: rows }: VersionStatistics,
  names: ProgramNames,
  withIndirect: boolean = false,
): string {
  if (calls[Proc.CALLIT] === 0 && calls[Proc.INDIRECT] === 0) return "";
  const lines = rows.map(({ prog, vers, proc, netid, success, failure, indirect }) => {
    const indirectly = withIndirect ? `${indirect}\t ` : "";
    return `${program(prog, names)}${vers}\t${proc}\t${netid}\t${indirectly}${success}\t${failure}\n`;
  });
  const columns = withIndirect ? "indirect success failure" : "success\tfailure";
  return `${title} call statistics\nprog\t\tvers\tproc\tnetid\t${columns}\n${lines.join("")}`;
}

function program(prog: number, names: ProgramNames): string {
  return (names.nameOf(prog) ?? String(prog)).padEnd(16);
}

/** Reads single results from the tables that `npm run record` has written. */
import { median } from "../harness/median.ts";

/** One result, with its numbers as they were printed. */
export interface Figure {
  readonly sundial: string;
  readonly etcd: string;
  /** Sundial / etcd. */
  readonly ratio: number;
  /** The ratios of single rounds, as far as the table has them. */
  readonly roundRatios: readonly number[];
}

/** Finds a result in the rows of a section. Each row is a list of cells. */
export type Reader = (rows: readonly string[][]) => Figure;

/** Returns the section `name` with its heading, or undefined if the page has none. */
export function sectionText(page: string, name: string): string | undefined {
  return page
    .split(/^(?=## )/m)
    .find((text) => text.startsWith(`## ${name}\n`))
    ?.trimEnd();
}

/** Returns the rows of all tables in the section `name`. */
export function rowsOfSection(page: string, name: string): string[][] {
  const section = sectionText(page, name);
  if (section === undefined) throw new Error(`the figures have no section "${name}"`);
  const lines = section.split("\n").filter((line) => line.startsWith("|"));
  return lines.map((line) =>
    line
      .split("|")
      .slice(1, -1)
      .map((cell) => cell.trim()),
  );
}

/** Returns the rows from the first one that begins with these cells. */
function rowsFrom(rows: readonly string[][], ...cells: string[]): string[][] {
  const start = rows.findIndex((row) => cells.every((cell, column) => row[column] === cell));
  if (start === -1) throw new Error(`the figures have no row "${cells.join(" | ")}"`);
  return rows.slice(start);
}

function numberIn(text: string): number {
  return Number.parseFloat(text.replaceAll(",", ""));
}

function quotient(sundial: string, etcd: string, roundRatios: readonly number[] = []): Figure {
  return { sundial, etcd, ratio: numberIn(sundial) / numberIn(etcd), roundRatios };
}

/** Reads a row of the usual table, which has the columns benchmark, unit, Sundial, peer, ratio and range. */
export function comparison(benchmark: string): Reader {
  return (rows) => {
    const [, , sundial, peer, ratio, range] = rowsFrom(rows, benchmark)[0]!;
    return {
      sundial: sundial!,
      etcd: peer!.split(" ").at(-1)!,
      ratio: numberIn(ratio!),
      roundRatios: range!.split("–").map(numberIn),
    };
  };
}

/** Reads one of the indented rows below `benchmark`. Their names recur below other rows. */
export function detail(benchmark: string, name: string): Reader {
  return (rows) => comparison(name)(rowsFrom(rows, benchmark));
}

/** Reads the quiet client's p99 latency from the table of `fairness.ts`, as the median of the load's rounds. */
export function quietLatency(load: string): Reader {
  return (rows) => {
    const column = rows[0]!.indexOf("p99 (ms)");
    const roundsOf = (store: string): number[] =>
      rowsFrom(rows, load)
        .filter((row) => row[0] === load && row[1]!.startsWith(store))
        .map((row) => numberIn(row[column]!));
    const sundial = roundsOf("Sundial");
    const etcd = roundsOf("etcd");
    const roundRatios = sundial.map((value, round) => value / etcd[round]!);
    return quotient(median(sundial)!.toFixed(1), median(etcd)!.toFixed(1), roundRatios);
  };
}

/** Reads the medians of the TypeScript client and of etcd from the table of `lost-server/main.ts outages`. */
export function outage(fault: string): Reader {
  return (rows) => {
    const row = rowsFrom(rows, fault)[0]!;
    const medianOf = (title: string): string =>
      numberIn(row[rows[0]!.indexOf(title)]!).toLocaleString("en-US");
    return quotient(medianOf("TypeScript"), medianOf("etcd"));
  };
}

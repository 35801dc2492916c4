import { existsSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import type { RealServer } from "../../support/real-server.ts";

/** For the Node of a server that is to be measured. */
export const PROBE_FLAGS: readonly string[] = [
  "--import",
  fileURLToPath(new URL("loop-probe.mjs", import.meta.url)),
];

/** What a server was like between two moments. */
export interface ServerMeasures {
  /** The longest time for which its event loop did nothing else. */
  readonly heldMs: number;
  readonly ownBytes: number;
}

interface Line extends ServerMeasures {
  readonly atMs: number;
}

/** @param fromMs  by `Date.now()`; the first second may have begun before */
export function measuresOf({ dataDir }: RealServer, fromMs: number, toMs: number): ServerMeasures {
  const path = `${dataDir}.loop`;
  const text = existsSync(path) ? readFileSync(path, "utf8") : "";
  const lines = text
    .split("\n")
    .filter((line) => line.endsWith("}"))
    .map((line) => JSON.parse(line) as Line)
    .filter(({ atMs }) => atMs >= fromMs && atMs <= toMs + 1000);
  return {
    heldMs: Math.max(0, ...lines.map(({ heldMs }) => heldMs)),
    ownBytes: Math.max(0, ...lines.map(({ ownBytes }) => ownBytes)),
  };
}

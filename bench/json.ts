import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { encodeXdr } from "../src/xdr/index.ts";
import type { Comparison } from "./harness/comparison.ts";
import { peakMemoryBytes } from "./harness/machine.ts";
import type { Part, PartContext, PartReport } from "./harness/part.ts";
import { runForJson } from "./harness/run-program.ts";
import { buildWorkers, ROOT, workerArgs } from "./harness/workers.ts";
import type { Workspace } from "./harness/workspace.ts";
import { prepareSundial } from "./sundial/sundial.ts";
import { forEachMessage } from "./workers/codec-messages.ts";
import type { JsonRates } from "./workers/json.ts";

const MB = 1e6;
const LISTING = "directory_listing";

/**
 * What the JSON form costs: beside the generated codecs, and in memory for a long stream.
 *
 * JSON needs opaque data as hex text, whereas a generated codec returns a view. A codec that is built at run time must also
 * assign fields one by one, whereas generated code uses an object literal. Copying a template object is even slower.
 */
export const json: Part = {
  name: "json",
  run: async ({ workspace, quick, progress }: PartContext): Promise<PartReport> => {
    await prepareSundial(workspace);
    await buildWorkers(workspace);
    progress("json");
    const args = workerArgs("json", [ROOT, quick ? "10" : "200"]);
    const rates = await runForJson<JsonRates[]>(workspace, process.execPath, args);
    const comparisons = rates.map(
      ({ name, json: sundial, generated: peer }): Comparison => ({
        benchmark: `decode to JSON: ${name}`,
        unit: "1/s",
        sundial,
        peer,
        peerName: "generated",
        target: { kind: "atLeast", ratio: 0.2 },
      }),
    );
    return {
      comparisons: [...comparisons, ...(await stream(workspace, quick ? 10 : 1000))],
      measured: [],
      missing: [],
    };
  },
};

async function stream(workspace: Workspace, megabytes: number): Promise<Comparison[]> {
  let listing: Uint8Array = new Uint8Array(0);
  forEachMessage(({ type, codec, value }) => {
    if (type === LISTING) listing = encodeXdr(codec, value);
  });
  const chunk = Buffer.concat(new Array<Uint8Array>(500).fill(listing));
  const args = [
    join(ROOT, "bin", "rpcjson-ts"),
    "decode",
    join(ROOT, "bench/peers/xdrmem/messages.x"),
    LISTING,
  ];
  const child = workspace.adopt(spawn(process.execPath, args, { stdio: ["pipe", "pipe", "inherit"] }));
  let [sent, lines] = [0, 0];
  child.stdout.on("data", (text: Buffer) => {
    for (let at = text.indexOf("\n"); at !== -1; at = text.indexOf("\n", at + 1)) lines += 1;
  });
  const beganMs = performance.now();
  for (; sent < megabytes * MB; sent += chunk.length)
    if (!child.stdin.write(chunk)) await once(child.stdin, "drain");
  const peakMb = peakMemoryBytes(child.pid!) / MB;
  child.stdin.end();
  await once(child, "close");
  if (lines !== sent / listing.length) throw new Error(`${lines} lines for ${sent / listing.length} values`);
  const alone = { benchmark: `rpcjson-ts decode, ${megabytes} MB of listings`, peer: [], peerName: "" };
  return [
    { ...alone, unit: "MB/s", sundial: [sent / 1000 / (performance.now() - beganMs)] },
    {
      ...alone,
      benchmark: "  its peak memory",
      unit: "MB",
      sundial: [peakMb],
      target: { kind: "within", value: 200 },
    },
  ];
}

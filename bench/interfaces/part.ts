/** The same jobs through each of Sundial's interfaces, beside etcd's counterpart. See ../README.md. */
import type { Comparison } from "../harness/comparison.ts";
import type { Part, PartContext, PartReport } from "../harness/part.ts";
import { findTool } from "../harness/tool.ts";
import { prepareEtcd } from "../peers/etcd/etcd.ts";
import { PINNED_ETCD } from "../peers/etcd/etcd-program.ts";
import { prepareSundial } from "../sundial/sundial.ts";
import { clientRows } from "./client-rows.ts";
import type { Setup } from "./clusters.ts";
import { commandRows } from "./command-rows.ts";
import { selectRows } from "./selection.ts";
import { buildGoClient, preparePython, pythonProgram, run } from "./tools.ts";

const ROUNDS = 3;
const DECODES_PER_ROUND = 300;

export const interfaces: Part = { name: "interfaces", run: runInterfaces };

async function runInterfaces(context: PartContext): Promise<PartReport> {
  const { workspace, quick } = context;
  const isSelected = selectRows(context.only);
  const go = findTool("go");
  const python = findTool("python3");
  if (go === undefined || python === undefined)
    return { comparisons: [], measured: [], missing: ["interfaces: Go 1.27, and Python 3.15 with venv"] };
  context.progress("interfaces: building the servers and the clients");
  const etcd = await prepareEtcd(workspace);
  if (typeof etcd === "string") return { comparisons: [], measured: [], missing: [etcd] };
  await prepareSundial(workspace);
  const goVersion = (await run(workspace, [go, "env", "GOVERSION"])).trim();
  const pythonVersions = await preparePython(workspace, python);
  const setup: Setup = {
    ...context,
    rounds: context.rounds ?? (quick ? 1 : ROUNDS),
    isSelected,
    etcd,
    goClient: await buildGoClient(workspace),
  };
  const comparisons = [
    ...(await clientRows(setup)),
    ...(isSelected("python", "decode") ? [await decodeRow(setup)] : []),
    ...(await commandRows(setup)),
  ];
  if (comparisons.length === 0) throw new Error(`no row matches --only=${context.only}`);
  return {
    comparisons,
    measured: [etcd.measured, `interfaces: etcdctl ${PINNED_ETCD}, ${goVersion}, ${pythonVersions}`],
    missing: [],
  };
}

async function decodeRow({ workspace, rounds, quick, progress }: Setup): Promise<Comparison> {
  const benchmark = "generated Python: CPU time to decode 1,000 pairs";
  progress(benchmark);
  const command = pythonProgram("decode.py", String(rounds), String(quick ? 3 : DECODES_PER_ROUND));
  const times: Pick<Comparison, "sundial" | "peer"> = JSON.parse(await run(workspace, command));
  return { benchmark, unit: "µs", ...times, peerName: "xdrlib", target: { kind: "atMost", ratio: 0.35 } };
}

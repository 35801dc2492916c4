/**
 * The long form of the test of ageing (docs/internals/reliability.md#ageing):
 * `npm run faults -- ageing [RESOURCE…] [--rounds=N] [--visits=N] [--gateway] [--server=PATH]`. With `--rounds=0`, it only fills
 * the resources. `--server` names the `kv_server` of another build, whose memory for leases is too large to fill.
 */
import { parseArgs } from "node:util";
import type { ResourceName } from "../../../src/kv/protocol/resources.ts";
import { isolateEnvironment } from "../../support/user-settings.ts";
import { age } from "./ageing.ts";
import { FLOODS } from "./floods.ts";
import { fillToLimit } from "./limits.ts";
import { type Footprint, type Site, withGateway, withMembers } from "./site.ts";

isolateEnvironment();

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    rounds: { type: "string", default: "48" },
    visits: { type: "string", default: "12" },
    gateway: { type: "boolean", default: false },
    server: { type: "string" },
  },
});
if (![values.rounds, values.visits].every((count) => /^\d+$/.test(count)))
  throw new Error(`--rounds and --visits must be whole numbers; got ${values.rounds} and ${values.visits}`);
// A gateway keeps no leases itself, and each costs it several requests to etcd.
const plan = {
  rounds: Number(values.rounds),
  visits: Number(values.visits),
  leases: values.gateway ? 100 : 8_100,
};

function describe({ heapMib, buffersMib, descriptors }: Footprint): string {
  return `heap ${heapMib.toFixed(1)} MiB, buffers ${buffersMib.toFixed(0)} MiB, ${descriptors} descriptors`;
}

async function resourcesOf({ servers }: Site): Promise<string[]> {
  const { resources } = await (await servers[0]!.connect()).resources({ withHolders: false });
  return resources.map(({ name }) => name);
}

async function run(site: Site): Promise<void> {
  if (plan.rounds > 0)
    await age(site, plan, (footprints) => console.log(footprints.map(describe).join(" | ")));
  const names = positionals.length > 0 ? positionals : await resourcesOf(site);
  for (const name of names as ResourceName[]) {
    const flood = FLOODS[name];
    if (typeof flood === "string") {
      console.log(`${name}: not filled, because ${flood}`);
    } else {
      await fillToLimit(site, name);
      console.log(`${name}: refused, reported and recovered`);
    }
  }
}

await (values.gateway ? withGateway : withMembers)(run, values.server);

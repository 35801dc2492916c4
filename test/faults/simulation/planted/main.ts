/**
 * `npm run faults -- planted [PART-OF-A-NAME …] [--seeds N] [--faults A,B]`: plants bugs in copies of the sources, one in each, and prints in
 * which seed the simulator notices it, as a table. A bug that tests an assertion gets a second row, for a search
 * without that assertion. Exit code 0: all were found; 1: some were not; 2: a mistake on the command line.
 */
import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";
import { type Find, hunt, withoutAssertion } from "./hunt.ts";
import { PLANTED_BUGS } from "./planted-bugs.ts";

const SEEDS = "5000";
const VIOLATION_CHARACTERS = 110;

/** @param missed  what the row shows if no seed has failed */
function row(name: string, { seed, violation }: Find, missed: string): string {
  const said = violation.slice(0, VIOLATION_CHARACTERS).replaceAll("|", "\\|");
  return `| ${name} | ${seed ?? missed} | ${said} |`;
}

function summary(finds: readonly Find[]): string {
  const seeds = finds.flatMap(({ seed }) => (seed === undefined ? [] : [seed])).sort((a, b) => a - b);
  const found = `${seeds.length} of ${finds.length} found`;
  if (seeds.length === 0) return found;
  return `${found}; seeds it took: median ${seeds[seeds.length >> 1]}, worst ${seeds[seeds.length - 1]}`;
}

async function main(): Promise<void> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: { seeds: { type: "string", default: SEEDS }, faults: { type: "string" } },
  });
  const seeds = Number(values.seeds);
  if (!Number.isSafeInteger(seeds) || seeds < 1)
    throw new Error(`--seeds ${values.seeds}: not a number from 1`);
  const bugs = PLANTED_BUGS.filter(
    ({ name }) => positionals.length === 0 || positionals.some((part) => name.includes(part)),
  );
  if (bugs.length === 0)
    throw new Error(`no planted bug is called anything like "${positionals.join('", "')}"`);
  console.log("| planted | seeds | what the simulator says |\n|---|---|---|");
  const finds: Find[] = [];
  const rows: string[] = [];
  const open = bugs.entries();
  let told = 0;
  const hunter = async (): Promise<void> => {
    for (const [place, bug] of open) {
      const find = await hunt(bug, seeds, values.faults);
      const lines = [row(bug.name, find, "**not found**")];
      if (bug.rule !== undefined) {
        const unaided = await hunt(bug, seeds, values.faults, [withoutAssertion(bug.rule)]);
        lines.push(row("… without its assertion", unaided, `more than ${seeds}`));
      }
      finds[place] = find;
      rows[place] = lines.join("\n");
      for (let next = rows[told]; next !== undefined; next = rows[++told]) console.log(next);
    }
  };
  await Promise.all(Array.from({ length: availableParallelism() }, hunter));
  console.log(`\n${summary(finds)}`);
  process.exitCode = finds.some(({ seed }) => seed === undefined) ? 1 : 0;
}

await main().catch((error: Error) => {
  console.error(error.message);
  process.exitCode = 2;
});

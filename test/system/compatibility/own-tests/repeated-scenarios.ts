/** Finds the release's client scenarios that today's suite runs word for word. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { isKept } from "./selection.ts";

const FOLDER = "test/system/clients/scenarios";
/** A method in a table of scenarios, as the formatter writes it. A scenario of another form counts as a helper. */
const SCENARIO = /^ {2}async "([^"\\]+)"\(.*?^ {2}\},\n+/gms;

/** The texts of the files with scenarios and their helpers, by name. */
export type ScenarioFiles = ReadonlyMap<string, string>;

export function scenarioFilesOf(root: string): ScenarioFiles {
  const folder = join(root, FOLDER);
  return new Map(readdirSync(folder).map((name) => [name, readFileSync(join(folder, name), "utf8")]));
}

/**
 * Returns the value of `SUNDIAL_SCENARIOS` that leaves out the repeated scenarios. The first scenario of each file stays,
 * so that the release's drivers use each part of today's clients.
 */
export function withoutRepeatedScenarios(released: ScenarioFiles, today: ScenarioFiles): string {
  const titles: string[] = [];
  for (const [name, text] of released) {
    const todaysText = today.get(name) ?? "";
    const scenarios = [...text.matchAll(SCENARIO)];
    if (isKept(text.replace(SCENARIO, ""), todaysText.replace(SCENARIO, ""))) {
      const repeated = scenarios.slice(1).filter(([scenario]) => todaysText.includes(scenario.trimEnd()));
      titles.push(...repeated.map(([, title]) => title!));
    } else if (scenarios.length === 0) {
      // A shared helper has changed, and any scenario can depend on it.
      return "";
    }
  }
  return `^(?!(?:${titles.map((title) => title.replace(/[^\w ]/g, "\\$&")).join("|")})$)`;
}

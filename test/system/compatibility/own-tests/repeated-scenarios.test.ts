import { test } from "uvu";
import * as assert from "uvu/assert";
import { withoutRepeatedScenarios } from "./repeated-scenarios.ts";

const TITLES = ["1.1: first", "1.2: get()", "1.2: get() again"];
const TABLE = `const LIMIT = 1;

export const SOME_SCENARIOS: Scenarios = {
${TITLES.map((title, at) => `  async "${title}"({ drive }) {\n    step${at}();\n  },\n`).join("\n")}};
`;
const RELEASED = new Map([
  ["some.ts", TABLE],
  ["stage.ts", "export const LONG = 1;\n"],
]);

/** Returns the released scenarios that run after an edit of today's files. */
function selectedAfter(text: string, instead: string): string[] {
  const today = new Map([...RELEASED].map(([name, source]) => [name, source.replace(text, instead)]));
  const selected = new RegExp(withoutRepeatedScenarios(RELEASED, today));
  return TITLES.filter((title) => selected.test(title));
}

test("only the first scenario runs if a scenario was added", () => {
  assert.equal(selectedAfter("};", '\n  async "1.3: new"() {\n    step();\n  },\n};'), [TITLES[0]]);
});

test("a scenario runs if its steps or its title have changed", () => {
  assert.equal(selectedAfter("step1", "other"), [TITLES[0], TITLES[1]]);
  assert.equal(selectedAfter("again", "twice"), [TITLES[0], TITLES[2]]);
});

test("all scenarios run if a helper has changed, in their file or in a shared one", () => {
  assert.equal(selectedAfter("LIMIT = 1", "LIMIT = 2"), TITLES);
  assert.equal(selectedAfter("LONG = 1", "LONG = 2"), TITLES);
});

test.run();

import { test } from "uvu";
import * as assert from "uvu/assert";
import { INTERFACES, JOBS, selectRows } from "../../../bench/interfaces/selection.ts";

function rowsOf(...only: string[]): string[] {
  const isSelected = selectRows(only);
  return INTERFACES.flatMap((name) =>
    JOBS.filter((job) => isSelected(name, job)).map((job) => `${name} ${job}`),
  );
}

test("--only selects the rows that match both an interface and a job", () => {
  assert.equal(rowsOf("go", "range", "http"), ["go range", "http range"]);
});

test("--only selects all interfaces or all jobs if it names none", () => {
  assert.is(rowsOf("go").length, JOBS.length);
  assert.is(rowsOf("range").length, INTERFACES.length);
  assert.is(rowsOf().length, JOBS.length * INTERFACES.length);
});

test("--only rejects an unknown name", () => {
  assert.throws(() => selectRows(["rust"]), /unknown interface or job "rust"/);
});

test.run();

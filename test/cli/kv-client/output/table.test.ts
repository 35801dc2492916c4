import { test } from "uvu";
import * as assert from "uvu/assert";
import { renderTable } from "../../../../src/cli/kv-client/output/table.ts";

test("columns are aligned by their width on a terminal", () => {
  const rows = [
    ["設定/名", "1", "a"],
    ["e\u0301", "２", "b"],
    ["👍🏽", "3", "c"],
  ];
  assert.equal(renderTable({ titles: ["KEY", ">N", "VALUE"], rows }).split("\n"), [
    "KEY       N  VALUE",
    "設定/名   1  a",
    "e\u0301        ２  b",
    "👍🏽        3  c",
    "",
  ]);
});

test.run();

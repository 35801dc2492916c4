import { test } from "uvu";
import * as assert from "uvu/assert";
import { pythonImportGraph } from "./python-imports.ts";

const OTHERS = ["__init__", "a", "b", "sub/__init__", "sub/c"].map((name) => ({
  path: `root/top/${name}.py`,
  text: "",
}));

function importsIn(text: string): string[] | undefined {
  const path = "root/top/sub/importer.py";
  return pythonImportGraph("root", [...OTHERS, { path, text }]).get(path);
}

test("relative and absolute imports name a module, or the package that defines the name", () => {
  assert.equal(importsIn("from .c import C"), ["root/top/sub/c.py"]);
  assert.equal(importsIn("from . import c, Name"), ["root/top/sub/c.py", "root/top/sub/__init__.py"]);
  assert.equal(importsIn("from .. import Name"), ["root/top/__init__.py"]);
  assert.equal(importsIn("from .. import (\n    a as c,\n    b,\n)"), ["root/top/a.py", "root/top/b.py"]);
  assert.equal(importsIn("import os, top.a as b\nfrom top.b import B"), ["root/top/a.py", "root/top/b.py"]);
});

test("an import under TYPE_CHECKING counts, and an example in a docstring does not", () => {
  assert.equal(importsIn("if TYPE_CHECKING:\n    from ..a import A"), ["root/top/a.py"]);
  assert.equal(importsIn('"""Example:\n\nimport top\n"""'), []);
});

test.run();

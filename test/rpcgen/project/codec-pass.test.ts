/** rpcgen's header pass declares a type, but its codec pass defines the encoding. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { codeOf, compileFiles, errorsOf, lines } from "../support.ts";

const itemWith = (directive: string): string =>
  `struct item {\n  int id;\n${directive}\n  int references;\n#endif\n  int price;\n};`;
const HEADER_ONLY = /rpcgen has this in its header, but not in the codec/;

test("a field that only the header pass sees is an error that names its line", () => {
  const expected = lines`
    test.x:4:3: rpcgen has this in its header, but not in the codec of "item": to leave it out, put it under "#ifndef RPC_XDR" and pass -D RPC_XDR; to encode it, pass -D RPC_HDR
      int references;
      ^^^^^^^^^^^^^^
  `;
  for (const directive of ["#ifdef RPC_HDR", "#if RPC_HDR", "#ifndef RPC_XDR"])
    assert.is(errorsOf(itemWith(directive)), expected);
});

test("both remedies of the error work", () => {
  assert.not.match(codeOf(itemWith("#ifndef RPC_XDR"), { defines: { RPC_XDR: "1" } }), "references");
  assert.match(codeOf(itemWith("#ifdef RPC_HDR"), { defines: { RPC_HDR: "1" } }), "references");
});

test("the difference is found in arms, nested types and bounds, and through macros and includes", () => {
  const files = compileFiles({
    "item.x": itemWith("#ifdef RPC_HDR"),
    "size.h": "#ifdef RPC_HDR\n#define SIZE 8\n#else\n#define SIZE 4\n#endif",
  });
  for (const text of [
    "union u switch (int d) {\ncase 0: void;\n#ifdef RPC_HDR\ncase 1: int a;\n#endif\ndefault: void;\n};",
    "struct s { struct { int a;\n#ifdef RPC_HDR\nint b;\n#endif\n} inner; };",
    '#include "size.h"\ntypedef opaque id[SIZE];',
    '#include "item.x"',
  ])
    assert.match(errorsOf(text, files), HEADER_ONLY, text);
  assert.match(errorsOf(itemWith("#if LOCAL"), { defines: { LOCAL: "RPC_HDR" } }), HEADER_ONLY);
});

test("fields that the codec has in another order are an error", () => {
  const text = "struct s {\n#ifdef RPC_HDR\nint a; int b;\n#else\nint b; int a;\n#endif\n};";
  assert.match(
    errorsOf(text),
    /^test\.x:1:8: rpcgen's header and codec differ in "s".*test\.x:5:1: only the codec/s,
  );
});

test("constants, enum members and whole types may be for the header alone", () => {
  for (const text of [
    "#ifdef RPC_HDR\nconst N = 4;\n%#define M 4\n#endif\nstruct s { int a[N]; int b[M]; };",
    "enum e { A = 1\n#ifdef RPC_HDR\n, B = 2\n#endif\n};",
    "#ifdef RPC_HDR\nstruct s { int a; };\n#endif",
    "#ifdef RPC_HDR\nstruct s { int a[0x10]; };\n#else\nstruct s { int a[16]; };\n#endif",
    '#ifdef RPC_XDR\n#include "missing.h"\n#endif\nstruct s { int a; };',
  ])
    assert.is(errorsOf(text), "", text);
});

test.run();

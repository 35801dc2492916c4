/** Generated Python and Go code: types that files share, long linked lists, and formatting. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { run } from "../../../src/cli/rpcgen-ts/program.ts";
import { Schema } from "../../../src/json/index.ts";
import { compileModules, RpcgenError, Source } from "../../../src/rpcgen/index.ts";
import { decodeXdr } from "../../../src/xdr/index.ts";
import {
  GO_CLIENT,
  goCommand,
  lackOfGo,
  lackOfPython,
  pythonCommand,
  succeed,
} from "../../support/languages.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { seededRandom } from "../../support/seeded-random.ts";
import { SEED } from "../../support/seeds.ts";

type Files = Readonly<Record<string, string>>;

/** The constant forces the type `account` to be renamed, and pay.x uses the enum only through a typedef. */
const BANK: Files = {
  "bank-base.x": "const Account = 4; enum kind { CASH = 0, CARD = 1 }; struct account { unsigned id; };",
  "middle.x": '#include "bank-base.x"\ntypedef kind method; typedef account accounts<Account>;',
  "pay.x": `union payment switch (method how) { case CASH: accounts all; case CARD: account to; };
    program BANK { version BANK_V1 { account OPEN(accounts) = 1; } = 1; } = 1;`,
};

const CYCLE: Files = { "one.x": "struct odd { even *rest; };", "two.x": "struct even { odd *rest; };" };

/** Compiles the files into the subdirectory `gen` of a new directory, and returns that new directory. */
async function generate(files: Files, flags: string): Promise<string> {
  const directory = scratchDirectory();
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
  const paths = Object.keys(files).map((name) => join(directory, name));
  assert.is(await run([...paths, "--out-dir", join(directory, "gen"), ...flags.split(" ")]), 0);
  return directory;
}

async function runGo(cwd: string, program: string): Promise<string> {
  const runtime = `require sundial.example/kv v0.0.0\nreplace sundial.example/kv => ${GO_CLIENT}\n`;
  writeFileSync(join(cwd, "go.mod"), `module app\ngo 1.27\n${runtime}`);
  writeFileSync(join(cwd, "main.go"), program);
  return succeed(await goCommand(".", cwd));
}

function runPython(directory: string, program: string): Promise<string> {
  writeFileSync(join(directory, "main.py"), program);
  return succeed(pythonCommand(join(directory, "main.py")));
}

testThatNeeds(lackOfPython(), "Python modules share their types, even in an import cycle", async () => {
  const program = `import bank_base, one, pay, two
from sundial import xdr
ann = bank_base.Account_(7)
for payment in pay.Payment(bank_base.Kind.CARD, to=ann), pay.Payment(bank_base.Kind.CASH, all=[ann]):
    assert xdr.decode(pay.read_payment, xdr.encode(pay.write_payment, payment)) == payment
odd = one.Odd(two.Even(one.Odd(None)))
assert xdr.decode(one.read_odd, xdr.encode(one.write_odd, odd)) == odd
try:
    xdr.decode(one.read_odd, bytes([0, 0, 0, 1]) * 5000)
except xdr.XdrError as error:
    print(error.code)
`;
  const files = { ...BANK, ...CYCLE };
  const flags = "--target python --share-types";
  assert.is(await runPython(join(await generate(files, flags), "gen"), program), "XDR_TOO_DEEP\n");
  for (const name of ["gen", "."]) {
    const directory = await generate(files, `${flags} --package ${name}`);
    assert.is(await runPython(directory, `from gen ${program}`), "XDR_TOO_DEEP\n");
  }
});

testThatNeeds(lackOfGo(), "Go packages share their types", async () => {
  const cwd = await generate(BANK, "--target go --share-types --package app/gen");
  const program = `package main
    import ("app/gen/bank-base"; "app/gen/pay"; "fmt"; "sundial.example/kv/xdr")
    func main() {
      ann := bankbase.Account_{Id: 7}
      data, _ := xdr.Marshal(pay.WritePayment, pay.Payment{How: bankbase.CARD, To: &ann})
      payment, err := xdr.Unmarshal(pay.ReadPayment, data)
      fmt.Println(*payment.To == ann, err)
    }`;
  assert.is(await runGo(cwd, program), "true <nil>\n");
  assert.is(await succeed(["gofmt", "-d", "gen"], { cwd }), "");
});

test("Go packages that would import each other are an error, but shared constants need no import", () => {
  const errorsOf = (files: Files): RpcgenError[] => {
    const sources = Object.entries(files).map(([name, text]) => new Source(text, name));
    const results = compileModules(sources, { target: "go", shareTypes: true, package: "app" });
    return results.filter((result) => result instanceof RpcgenError);
  };
  assert.is(errorsOf(CYCLE).length, 2);
  assert.match(errorsOf(CYCLE)[0]!.message, "one.x and two.x");
  assert.equal(errorsOf({ "a.x": "const N = 1; typedef b a;", "b.x": "typedef int b<N>;" }), []);
});

testThatNeeds(lackOfPython(), "a long Python list can be printed, compared, copied and pickled", async () => {
  const directory = await generate(
    { "chain.x": "struct node { int id; node *next; int size; };" },
    "--target python",
  );
  const program = `import copy, functools, pickle
from gen.chain import Node
def chain(last): return functools.reduce(lambda rest, n: Node(n, rest, -n), range(3000), last)
long = chain(None)
assert long == chain(None) == copy.deepcopy(long) == pickle.loads(pickle.dumps(long))
assert long != chain(Node(0, None, 1)) != chain(Node(0, None, 2))
assert copy.copy(long).next is long.next
assert repr(long).count("Node(") == 3000
ring = Node(1, Node(2, None, 3), 4)
print(ring)
ring.next.next = ring
print(copy.deepcopy(ring))
# The state of this pickle has Python's default form.
print(pickle.loads(b"cgen.chain\\nNode\\n)\\x81(N(Vid\\nI5\\nVnext\\nNVsize\\nI6\\ndtb."))
`;
  assert.equal((await runPython(directory, program)).trim().split("\n"), [
    "Node(id=1, next=Node(id=2, next=None, size=3), size=4)",
    "Node(id=1, next=Node(id=2, next=..., size=3), size=4)",
    "Node(id=5, next=None, size=6)",
  ]);
});

testThatNeeds(
  lackOfGo(),
  "gofmt leaves generated code unchanged, whatever its comments contain",
  async () => {
    const random = seededRandom(SEED);
    const pick = (choices: readonly string[]): string => choices[Math.floor(random() * choices.length)]!;
    const lists = ["* item", "- item", "1. item", "2) item", "•\titem"];
    const headings = ["A Title", "Sun's RPC 4.0", "É", "#   Title", "Not. A title"];
    const markup = ["``quoted''", "```c", "'''", "[a]: https://a.example", "see [a] and [io.Reader]"];
    const others = [
      "A sentence.",
      "if (x) {",
      "}",
      "a \\",
      "+build x",
      "go:generate x",
      "a\fb\u0085",
      "\u0001",
    ];
    const texts = [...lists, ...headings, ...markup, ...others];
    const line = (): string => `${pick(["", "", "  ", "\t", "     "])}${pick(texts)}${pick(["\n", "\n\n"])}`;
    const comment = (): string => `/*\n${Array.from({ length: 1 + random() * 6 }, line).join("")}*/\n`;
    const structs = Array.from(
      { length: 1000 },
      (_, index) => `${comment()}struct s${index} {\nint a;\n${comment()}int longer;\n};\n`,
    );
    const program = "program P { version V { void F(void) = 0; } = 1; } = 1;";
    const files = { "comments.x": `${comment()}\n${structs.join("")}${program}` };
    const cwd = await generate(files, "--target go --import-xdr a/xdr");
    assert.is(await succeed(["gofmt", "-d", "gen"], { cwd }), "");
  },
);

const NARROW = "struct narrow { u_short a; u_short b[2]; u_char c; short d; char e; };";
const NARROW_HEX = "ffff9c40ffff800000011170ffffffc80000ffff000000c8";

test("JSON corrects narrow integers that were extended with the wrong signedness", () => {
  const decoded = decodeXdr(new Schema(NARROW).type("narrow"), Buffer.from(NARROW_HEX, "hex"));
  assert.is(JSON.stringify(decoded), '{"a":40000,"b":[32768,70000],"c":200,"d":-1,"e":200}');
});

testThatNeeds(lackOfPython(), "Python corrects the same narrow integers", async () => {
  const directory = await generate({ "n.x": NARROW }, "--target python");
  const program = `from gen import n
from sundial import xdr
print(xdr.decode(n.read_narrow, bytes.fromhex("${NARROW_HEX}")))`;
  assert.is(await runPython(directory, program), "Narrow(a=40000, b=[32768, 70000], c=200, d=-1, e=200)\n");
});

testThatNeeds(lackOfGo(), "Go corrects the same narrow integers", async () => {
  const cwd = await generate({ "n.x": NARROW }, "--target go --share-types --package app/gen");
  const program = `package main
    import ("app/gen/n"; "encoding/hex"; "fmt"; "sundial.example/kv/xdr")
    func main() {
      data, _ := hex.DecodeString("${NARROW_HEX}")
      fmt.Println(xdr.Unmarshal(n.ReadNarrow, data))
    }`;
  assert.is(await runGo(cwd, program), "{40000 [32768 70000] 200 -1 200} <nil>\n");
});

test.run();

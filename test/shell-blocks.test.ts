/**
 * Every shell block can be pasted into an interactive bash or zsh with default options. Most blocks need other machines or
 * root, so this file checks their text. `e2e/readme` runs the README in both shells, and has them parse all other blocks.
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { LASTING_COMMAND, shellBlocks } from "./support/shell-blocks.ts";

interface Trap {
  readonly problem: string;
  readonly pattern: RegExp;
  readonly appliesInDoubleQuotes?: boolean;
  readonly examples: readonly string[];
}

const TRAPS: readonly Trap[] = [
  { problem: "zsh has no comments", pattern: /(?:^|[\s;])#/, examples: ["npm test # quick", "# first"] },
  { problem: "prose follows a command", pattern: /\S {3,}\S/, examples: ["npm test    run the tests"] },
  { problem: "a prompt is not a command", pattern: /^ *[$%] /m, examples: ["$ ls"] },
  { problem: "a quote is not closed", pattern: /['"]/, examples: ["echo it's"] },
  {
    problem: "zsh rejects a pattern that matches no file",
    pattern: /(?<!\$)\?|\[[^\s[]|(?:^|\s)[^\s/]*\*|[=:]\S*\*/,
    examples: ["curl host/keys?a=b", "jq .a[0]", "run [--fast]", "find . -name *.x", "run --only=a/*"],
  },
  {
    problem: "a placeholder is not a plain word",
    pattern: /<\w[\w :-]*\w>|…|\s\.\.\./,
    examples: ["get <key> now", "kv_server … &"],
  },
  { problem: "zsh expands =word to a path", pattern: /\s=\S/, examples: ["[ a == b ]", "echo =x"] },
  { problem: "job numbers depend on earlier commands", pattern: /\s%\d/, examples: ["kill %1"] },
  {
    problem: "sudo cannot ask for a password in the background",
    pattern: /\bsudo .* &$/m,
    examples: ["sudo mount a b &"],
  },
  {
    problem: "this can close the user's terminal",
    pattern: /(?:^|[;&|]) *(?:set -\w*[eu]|exit\b|exec )/m,
    examples: ["set -euo pipefail", "false || exit 1"],
  },
  {
    problem: "zsh reserves this variable",
    pattern:
      /(?:^ *|[;&] |export |for )(?:path|status|options|commands|history|prompt|argv|watch)(?:=| in )/m,
    examples: ["options=(a b)", "for path in a; do :; done"],
  },
  {
    problem: "this works in only one of the shells",
    pattern: /\b(?:shopt|setopt|mapfile|readarray|read -\w*[ap]|export -f|wait -n)\b|<\(.* completion /,
    examples: ["read -p name", "source <(kv_client completion bash)"],
  },
  {
    problem: "! expands the history",
    pattern: /![^\s=]/,
    appliesInDoubleQuotes: true,
    examples: ['echo "Hello!"', "echo a!b"],
  },
  {
    problem: "the shells expand this variable differently",
    pattern: /\$\w+(?::[a-zA-Z]|\[)|\$\{\w+(?:\[\d|[,^])/,
    appliesInDoubleQuotes: true,
    examples: ['echo "$image:latest"', 'echo "$list[1]"'],
  },
];

const QUOTED = /\\.|'[^']*'|"(?:\\.|[^"\\])*"/gs;

function problemsOf(block: string): string[] {
  const commands = block.replace(/\\\n */g, "").trimEnd();
  const unquoted = commands.replace(QUOTED, "_");
  const expanded = commands.replace(QUOTED, (text) => (text.startsWith('"') ? text : "_"));
  const traps = TRAPS.filter((trap) => trap.pattern.test(trap.appliesInDoubleQuotes ? expanded : unquoted));
  const problems = traps.map(({ problem }) => problem);

  for (const [, name] of commands.matchAll(/\b(\w+)=(?:"[^"\n]* |'[^'\n]* |\()/g)) {
    if (new RegExp(`\\$\\{?${name}\\b`).test(unquoted))
      problems.push(`the shells split $${name} differently`);
  }
  for (const line of unquoted.split("\n").slice(0, -1)) {
    if (LASTING_COMMAND.test(line)) problems.push(`nothing runs after ${line}`);
  }
  return problems;
}

test("every shell block can be pasted into bash and zsh", () => {
  const blocks = shellBlocks();
  assert.ok(blocks.length > 150);
  const problems = blocks.flatMap(({ path, commands }) =>
    problemsOf(commands).map((problem) => `${path}: ${problem}:\n${commands}`),
  );
  assert.ok(problems.length === 0, `${problems.join("\n")}\nMark a block as "text" if it holds no commands.`);
});

test("the check finds each trap, unless it is quoted", () => {
  for (const { problem, examples } of TRAPS) {
    for (const example of examples) assert.equal(problemsOf(example), [problem], example);
  }
  assert.equal(problemsOf('flags="-a -l"\nls $flags'), ["the shells split $flags differently"]);
  assert.equal(problemsOf("npm start\nnpm test\n"), ["nothing runs after npm start"]);
  assert.equal(problemsOf(`kv_server --id=1 & pid=$!\necho 'a!b # [c]' "it's ?" idl/*.x`), []);
});

test.run();

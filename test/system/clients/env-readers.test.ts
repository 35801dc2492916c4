// test-budget-s: 30
/** The programs that read variables and `.env` files get the stored values. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { documentOf } from "../../../src/kv/document/document.ts";
import { DocumentError } from "../../../src/kv/document/document-error.ts";
import { variablesOf } from "../../../src/kv/document/variables.ts";
import { type EnvReader, hasOnlyWrittenLines, writeEnv } from "../../../src/kv/formats/config/env-writer.ts";
import fc from "../../support/fast-check.ts";
import { lackOfPythonPackage, pythonCommand, succeed } from "../../support/languages.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const ORDINARY = ["", "a b", "it's", '["a","b"]', "pa$$word", "#1", "C:\\data", "two\nlines", "`id`", " é "];
const AWKWARD = ['["Joe\'s"]', "C:\\data\\", "\\\\server\\share", "$".concat("{HOME}"), "a\r\nb", "it's $5"];
const PARTS = ["a", "n", " ", "'", '"', "`", "\\", "$", "{", "}", "#", "\n", "\r", "="];
const GENERATED = await fc.sample(fc.string({ unit: fc.constantFrom(...PARTS), maxLength: 6 }), {
  numRuns: 600,
});

const PRINT_ENVIRONMENT = "console.log(JSON.stringify(process.env))";
const PRINT_DOTENV = "import dotenv, json, sys; print(json.dumps(dotenv.dotenv_values(sys.argv[1])))";
const COMMANDS = {
  shell: (file: string) => [
    "sh",
    "-ac",
    '. "$0"; exec "$1" -e "$2"',
    file,
    process.execPath,
    PRINT_ENVIRONMENT,
  ],
  node: (file: string) => [process.execPath, `--env-file=${file}`, "-e", PRINT_ENVIRONMENT],
  python: (file: string) => pythonCommand("-c", PRINT_DOTENV, file),
};

function lineOf(key: string, value: string, reader: EnvReader | undefined): string | undefined {
  try {
    return writeEnv(documentOf("", [{ key, value }]), { reader });
  } catch (error) {
    if (error instanceof DocumentError) return undefined;
    throw error;
  }
}

test("an ordinary value needs no reader, and an awkward one does", () => {
  for (const value of ORDINARY) assert.ok(lineOf("A", value, undefined), value);
  for (const value of AWKWARD) assert.is(lineOf("A", value, undefined), undefined, value);
  for (const value of AWKWARD) assert.ok(lineOf("A", value, "shell") && lineOf("A", value, "compose"), value);
});

for (const program of ["shell", "node", "python"] as const)
  testThatNeeds(
    program === "python" ? lackOfPythonPackage("dotenv") : undefined,
    `${program} reads each value that is written for it, or for all readers`,
    async () => {
      for (const reader of [undefined, program]) {
        const values = [...ORDINARY, ...AWKWARD, ...GENERATED];
        const lines = values.map((value, index) => lineOf(`V${index}`, value, reader));
        const file = join(scratchDirectory(), "settings.env");
        writeFileSync(file, lines.join(""));
        assert.ok(hasOnlyWrittenLines(lines.join("")));
        const read = JSON.parse(await succeed(COMMANDS[program](file)));
        const misread = lines.filter((line, index) => line && read[`V${index}`] !== values[index]);
        assert.equal(misread, []);
      }
    },
  );

const PYDANTIC_PROGRAM = `
from pydantic import BaseModel
from pydantic_settings import BaseSettings

class Database(BaseModel):
    host: str = "localhost"
    max_size: int | None = None

class Settings(BaseSettings, env_nested_delimiter="__"):
    db: Database = Database()
    blocked_users: list[str] = []
    version: str = ""

print(Settings().model_dump_json())
`;

testThatNeeds(
  lackOfPythonPackage("pydantic_settings"),
  "pydantic-settings reads its convention",
  async () => {
    const pairs = Object.entries({
      "db/host": "db1",
      "db/max-size": "",
      "db/.sundial-types": '{"max-size":"null"}',
      "blocked-users": '["mallory","trudy"]',
      version: "1.10",
    }).map(([key, value]) => ({ key, value }));
    const variables = variablesOf(documentOf("", pairs), "pydantic");
    const env = Object.fromEntries(Array.from(variables, ([name, { text }]) => [name, text]));
    assert.equal(JSON.parse(await succeed(pythonCommand("-c", PYDANTIC_PROGRAM), { env })), {
      db: { host: "db1", max_size: null },
      blocked_users: ["mallory", "trudy"],
      version: "1.10",
    });
  },
);

test.run();

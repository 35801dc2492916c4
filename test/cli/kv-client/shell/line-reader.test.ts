import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { LineReader } from "../../../../src/cli/kv-client/shell/line-reader.ts";
import { withEnvironment } from "../../../support/environment.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";

/** Runs `use` with a fake terminal as the standard input and output. */
async function withTerminal(use: (keyboard: PassThrough) => Promise<void>): Promise<void> {
  const { stdin, stdout } = Object.getOwnPropertyDescriptors(process);
  const keyboard = Object.assign(new PassThrough(), { setRawMode: () => {} });
  const screen = Object.assign(new PassThrough().resume(), { isTTY: true });
  Object.defineProperties(process, { stdin: { get: () => keyboard }, stdout: { get: () => screen } });
  try {
    await withEnvironment({ XDG_STATE_HOME: scratchDirectory(), TERM: "xterm" }, () => use(keyboard));
  } finally {
    Object.defineProperties(process, { stdin, stdout });
  }
}

test("Ctrl-C discards the line that is being typed, and Ctrl-D ends the input", () =>
  withTerminal(async (keyboard) => {
    const reader = new LineReader();
    const typed = (keys: string) => {
      const reading = reader.read("> ");
      keyboard.write(keys);
      return reading;
    };
    assert.is(await typed("del k\x03"), null);
    assert.is(await typed("get k\r"), "get k");
    assert.is(await typed("\x04"), undefined);
  }));

test("the line can be completed after Ctrl-Z and fg", () =>
  withTerminal(async (keyboard) => {
    const { kill } = process;
    const suspended = Promise.withResolvers<void>();
    process.kill = () => {
      suspended.resolve();
      return true;
    };
    const reading = new LineReader().read("> ");
    keyboard.write("get\x1a");
    await suspended.promise;
    process.kill = kill;
    process.emit("SIGCONT", "SIGCONT");
    keyboard.write(" k\r");
    assert.is(await reading, "get k");
  }));

test("a history file of more than 2,000 lines is cut to the latest 1,000", async () => {
  const XDG_STATE_HOME = scratchDirectory();
  const file = join(XDG_STATE_HOME, "sundial", "history");
  mkdirSync(join(XDG_STATE_HOME, "sundial"));
  const lines = Array.from({ length: 2_001 }, (_, at) => `get ${at}\n`);
  writeFileSync(file, lines.join(""));
  await withEnvironment({ XDG_STATE_HOME }, async () => new LineReader().remember("status"));
  assert.is(readFileSync(file, "utf8"), `${lines.slice(-1_000).join("")}status\n`);
});

test("U+2028 and U+2029 stay in a line that is pasted, continued or recalled", () =>
  withTerminal(async (keyboard) => {
    const reader = new LineReader();
    const typed = (keys: string) => {
      const reading = reader.read("> ");
      keyboard.write(keys);
      return reading;
    };
    // In UTF-16, this emoji ends with the code unit that stands in for U+2028.
    const line = "a\u2028b\u2029c\u{1f428}";
    assert.is(await typed(`${line}\rd\u2028`), line);
    assert.is(await typed("e\r"), "d\u2028e");
    reader.remember(line);
    assert.is(await typed("\x1b[A\r"), line);
  }));

test.run();

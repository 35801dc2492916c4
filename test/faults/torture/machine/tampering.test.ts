/** What torture does to clocks and disks comes to bear on Node, while it runs. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type RunningProgram, start } from "../../../support/child-programs.ts";
import { eventually } from "../../../support/eventually.ts";
import { lackOf, testThatNeeds } from "../../../support/needs.ts";
import { isInstalled } from "../../../support/program.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";
import { preloading } from "./preloaded.ts";
import { Tampering } from "./tampering.ts";

const lack = lackOf(isInstalled("gcc", ["--version"]) ? [] : ["gcc"]);
const YEAR_S = 365 * 24 * 3600;

/** Says again and again what day it is, how long it has run, and whether its file could be synced. */
const WITNESS = `
  const { fdatasync, openSync } = require("node:fs");
  const file = openSync(process.argv[1], "w");
  const look = () => fdatasync(file, (error) => {
    const said = [new Date().getUTCFullYear(), Math.floor(performance.now() / 1000), error?.code ?? "synced"];
    console.log(said.join(" "));
    setTimeout(look, 5);
  });
  look();`;

async function withWitness(
  body: (tampering: Tampering, witness: RunningProgram) => Promise<void>,
): Promise<void> {
  const directory = scratchDirectory();
  const tampering = new Tampering(Tampering.buildLibrary(directory), join(directory, "orders"));
  const witness = start([...preloading(tampering), process.execPath, "-e", WITNESS, join(directory, "file")]);
  try {
    await body(tampering, witness);
  } finally {
    witness.process.kill("SIGKILL");
    await witness.ended;
  }
}

/** Waits until the last line that the witness has said matches. */
function says(witness: RunningProgram, pattern: RegExp): Promise<string> {
  return eventually(`the witness says ${pattern}`, () => {
    const last = witness.stdout().split("\n").at(-2);
    return last !== undefined && pattern.test(last) ? last : undefined;
  });
}

testThatNeeds(lack, "the time of day jumps, and the clock that only runs forward does not", () =>
  withWitness(async (tampering, witness) => {
    const year = new Date().getUTCFullYear();
    await says(witness, new RegExp(`^${year} `));
    tampering.clockOffsetS = 3 * YEAR_S;
    const [, seconds] = (await says(witness, new RegExp(`^${year + 3} |^${year + 2} `))).split(" ");
    assert.ok(Number(seconds) < YEAR_S, `it has run for ${seconds} s`);
    tampering.clockOffsetS = 0;
    await says(witness, new RegExp(`^${year} `));
  }),
);

testThatNeeds(lack, "fdatasync fails as long as it is told to, and each time is counted", () =>
  withWitness(async (tampering, witness) => {
    await says(witness, / synced$/);
    assert.is(tampering.syncsDisturbed, 0);
    tampering.syncFails = true;
    await says(witness, / EIO$/);
    assert.ok(tampering.syncsDisturbed > 0);
    tampering.syncFails = false;
    await says(witness, / synced$/);
  }),
);

testThatNeeds(lack, "a slow fdatasync is counted, and succeeds", () =>
  withWitness(async (tampering, witness) => {
    tampering.syncDelayMs = 1;
    await eventually("a sync was slow", () => (tampering.syncsDisturbed > 0 ? true : undefined));
    await says(witness, / synced$/);
  }),
);

testThatNeeds(
  lack,
  "a write with O_DSYNC fails after its bytes are cached, and a plain write succeeds",
  async () => {
    const directory = scratchDirectory();
    const tampering = new Tampering(Tampering.buildLibrary(directory), join(directory, "orders"));
    const script = `
    const fs = require("node:fs");
    fs.writeSync(fs.openSync(process.argv[1], "w"), Buffer.from("plain"), 0, 5, 0);
    const file = fs.openSync(process.argv[1], fs.constants.O_RDWR | fs.constants.O_DSYNC);
    fs.write(file, Buffer.from(" durable"), 0, 8, 5, (error) => console.log(error?.code));`;
    const path = join(directory, "file");
    tampering.syncFails = true;
    const writer = start([...preloading(tampering), process.execPath, "-e", script, path]);
    await writer.ended;
    assert.equal([writer.stdout(), readFileSync(path, "utf8")], ["EIO\n", "plain durable"]);
    assert.is(tampering.syncsDisturbed, 1);
  },
);

test.run();

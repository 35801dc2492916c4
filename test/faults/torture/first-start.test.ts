/** A server whose power fails while it starts for the first time has promised nothing yet, and starts afterwards. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/free-ports.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { isInstalled } from "../../support/program.ts";
import { RealServer } from "../../support/real-server.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { Power } from "./machine/power.ts";
import { preloading } from "./machine/preloaded.ts";
import { Tampering } from "./machine/tampering.ts";

const lack = lackOf(isInstalled("gcc", ["--version"]) ? [] : ["gcc"]);
/** Long enough to be ended meanwhile. */
const SYNC_MS = 200;

/** Of the next segment of the log, the store, and its lock. */
const NAMES = 3;

/** What was not synced arrives in part: all names, and every third sector. */
function everyThird(): () => number {
  let draws = 0;
  return () => {
    draws += 1;
    return draws <= 1 + NAMES || draws % 3 === 0 ? 0.4 : 0.6;
  };
}

testThatNeeds(lack, "the store is whole or not there when the power fails while it is made", async () => {
  const directory = scratchDirectory();
  const dataDir = join(directory, "data");
  const power = new Power(Power.buildLibrary(directory), dataDir, join(directory, "state"));
  const tampering = new Tampering(Tampering.buildLibrary(directory), join(directory, "orders"));
  const [port] = await freePorts(1);
  const wrapper = preloading(tampering, power);
  const server = new RealServer({ id: 1, port: port!, dataDir, flags: [], wrapper });
  try {
    tampering.syncDelayMs = SYNC_MS;
    server.start();
    await eventually("LMDB writes its first pages", () => {
      const name = readdirSync(dataDir).find((one) => /^store\.mdb(\.new)?$/.test(one));
      return name !== undefined && statSync(join(dataDir, name)).size > 0 ? true : undefined;
    });
    await server.kill("SIGKILL");
    power.fail(everyThird());
    tampering.syncDelayMs = 0;
    server.start();
    await eventually("it is up or has ended", () =>
      !server.isRunning || /elected leader/.test(server.stderr) ? true : undefined,
    );
    assert.ok(server.isRunning, server.stderr);
  } finally {
    await server.kill("SIGKILL");
  }
});

test.run();

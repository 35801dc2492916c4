// test-mostly-waits
// test-budget-s: 25
/** Shared registrations through an etcd gateway, which rounds a key's remaining time down to whole seconds. */
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT } from "../../support/child-programs.ts";
import { goCommand, lackOfGo, lackOfPython } from "../../support/languages.ts";
import { loaderFlags } from "../../support/loader-flags.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { ETCD_LACK, RealEtcd } from "../../support/real-etcd.ts";
import { Driver } from "./driver.ts";
import { pythonDriver } from "./python-driver.ts";
import { outliveLease } from "./scenarios/stage.ts";

const DRIVER = new URL("./drivers/driver.ts", import.meta.url);
/** Each process puts the key once. A renewal that is late on a busy machine causes another put. */
const PUTS_MAX = 8;

testThatNeeds(
  ETCD_LACK ?? lackOfPython() ?? lackOfGo(),
  "14.5: processes with the shortest TTL do not keep taking a shared key from each other",
  async () => {
    const commands = {
      typescript: [process.execPath, ...loaderFlags(DRIVER), fileURLToPath(DRIVER)],
      python: await pythonDriver("blocking"),
      go: await goCommand(join(ROOT, "test/system/clients/drivers/driver.go")),
    };
    const etcd = await RealEtcd.start({});
    const drivers: Driver[] = [];
    try {
      const { address, kv } = await etcd.gateway();
      for (const key of Object.keys(commands).flatMap((language) => [language, language])) {
        const driver = new Driver(commands[key as keyof typeof commands], [address], {});
        drivers.push(driver);
        await driver.says("shared → -", `register ${key} me 2000 → -`);
      }
      await outliveLease(kv, 3_000);
      for (const key of Object.keys(commands)) {
        const { keyVersion } = (await kv.get(key))!;
        assert.ok(keyVersion <= PUTS_MAX, `the key ${key} was put ${keyVersion} times`);
      }
    } finally {
      for (const driver of drivers) driver.signal("SIGKILL");
      await etcd.stop();
    }
  },
);

test.run();

import { join } from "node:path";
import { ROOT } from "../../support/child-programs.ts";
import { pythonCommand } from "../../support/languages.ts";

/** Returns the command that starts the driver. */
export async function pythonDriver(style: "blocking" | "asyncio"): Promise<string[]> {
  return pythonCommand(join(ROOT, "test/system/clients/drivers/driver.py"), style);
}

import { join } from "node:path";
import { ROOT } from "../../support/child-programs.ts";
import { commandOfPython, PYTHON } from "../../support/languages.ts";

/** Returns the command that starts the driver. */
export async function pythonDriver(
  style: "blocking" | "asyncio",
  python: string = PYTHON,
): Promise<string[]> {
  return commandOfPython(python, join(ROOT, "test/system/clients/drivers/driver.py"), style);
}

import { join } from "node:path";
import { ROOT } from "../../support/child-programs.ts";
import { PYTHON, PYTHON_CLIENT } from "../../support/languages.ts";

/** Returns the command that starts the driver. Every scenario starts it, so its bytecode is cached. */
export async function pythonDriver(style: "blocking" | "asyncio"): Promise<string[]> {
  const environment = [
    `PYTHONPATH=${PYTHON_CLIENT}`,
    `PYTHONPYCACHEPREFIX=${join(ROOT, "node_modules", ".cache", "python")}`,
    "PYTHONDONTWRITEBYTECODE=",
  ];
  return ["env", ...environment, PYTHON, join(ROOT, "test/system/clients/drivers/driver.py"), style];
}

import { join } from "node:path";
import { ROOT } from "../../support/child-programs.ts";
import { PYTHON, PYTHON_CLIENT } from "../../support/languages.ts";

/** Returns the command that starts the driver. */
export async function pythonDriver(style: "blocking" | "asyncio"): Promise<string[]> {
  return cachedPythonCommand(join(ROOT, "test/system/clients/drivers/driver.py"), style);
}

/** Returns the command for a program that is started many times, so that its bytecode is cached. */
export function cachedPythonCommand(...args: string[]): string[] {
  const environment = [
    `PYTHONPATH=${PYTHON_CLIENT}`,
    `PYTHONPYCACHEPREFIX=${join(ROOT, "node_modules", ".cache", "python")}`,
    "PYTHONDONTWRITEBYTECODE=",
  ];
  return ["env", ...environment, PYTHON, ...args];
}

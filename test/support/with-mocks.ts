import { syncBuiltinESMExports } from "node:module";
import { mock } from "node:test";

/** Runs `body` with the mocks that `install` creates. They also replace the named imports of Node's modules. */
export async function withMocks(install: () => void, body: () => Promise<void>): Promise<void> {
  try {
    install();
    syncBuiltinESMExports();
    await body();
  } finally {
    mock.reset();
    syncBuiltinESMExports();
  }
}

/** Returns the process warnings that `body` causes, with their details, and keeps them from being printed. */
export async function warningsOf(body: () => Promise<void>): Promise<string[]> {
  const warnings: string[] = [];
  const { emitWarning } = process;
  process.emitWarning = (warning: string | Error, options?: unknown): void => {
    const detail = (options as { detail?: string } | undefined)?.detail;
    warnings.push(detail === undefined ? String(warning) : `${warning}\n${detail}`);
  };
  try {
    await body();
  } finally {
    process.emitWarning = emitWarning;
  }
  return warnings;
}

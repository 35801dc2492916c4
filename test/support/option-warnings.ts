import { turns } from "./until.ts";

/**
 * Returns the warnings about options that `work` causes. A process emits each message once, so a test file that uses
 * this function needs the directive `test-alone`.
 */
export async function optionWarningsOf(work: () => unknown): Promise<string[]> {
  const messages: string[] = [];
  const record = ({ code, message }: Error & { code?: string }): void => {
    if (code === "SUNDIAL_OPTION") messages.push(message);
  };
  process.on("warning", record);
  try {
    await work();
    await turns(1);
  } finally {
    process.off("warning", record);
  }
  return messages;
}

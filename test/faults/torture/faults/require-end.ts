import { eventually } from "../../../support/eventually.ts";
import type { RealServer } from "../../../support/real-server.ts";

/** Waits for a server to end by itself, which it must do with this exit code, and words that tell the operator why. */
export async function requireEnd(server: RealServer, code: number, words: RegExp): Promise<void> {
  await eventually(`server ${server.id} ends by itself`, () => (server.isRunning ? undefined : true));
  const end = await server.ended();
  if (end.code === code && words.test(end.stderr)) return;
  const how = end.signal ?? `exit code ${end.code}`;
  throw new Error(`server ${server.id} ended with ${how}, not with exit code ${code} and ${words}`);
}

import type { ClientWorld } from "../client-world.ts";

/** Calls a callback of the application. Its exception or rejection becomes a warning, and so ends no job (rule 19.3). */
export function notify(world: ClientWorld, name: string, callback: () => unknown): void {
  const run = async (): Promise<unknown> => callback();
  run().catch((error: unknown) => {
    const details = process.getBuiltinModule("node:util").inspect(error);
    world.warn?.(`the callback ${name} has failed: ${details}`, "SUNDIAL_CALLBACK_FAILED");
  });
}

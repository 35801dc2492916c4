/**
 * Times large calls and replies from stock C clients, with each server in 512 MiB, beside libtirpc.
 *
 *     npm run bench -- large-messages [LANGUAGE…]
 */
import { MemoryCgroup } from "../test/support/memory-cgroup.ts";
import { enterRpcbindNamespaces } from "../test/support/rpcbind-programs.ts";
import { missingCPackages } from "../test/support/stock-rpcgen.ts";
import type { Language } from "../test/system/clients/server-specification/implementations.ts";
import { LOADS, type Load, peakMib } from "../test/system/clients/server-specification/loads.ts";
import { SpecServer } from "../test/system/clients/server-specification/spec-server.ts";

const MEMORY_BYTES = 512 << 20;
const LANGUAGES: readonly Language[] = ["typescript", "python", "go"];

/** Prints one row, and returns its time, which is NaN if a client has failed. */
async function measure(load: Load, language: Language, controlMs?: number): Promise<number> {
  const group = new MemoryCgroup(MEMORY_BYTES);
  const server = await SpecServer.start(language, {}, group.wrap([]));
  const label = `  ${language === "c" ? "libtirpc" : language}`.padEnd(14);
  try {
    const { elapsedMs } = await load(server, 1);
    const ratio = controlMs ? `, ${(elapsedMs / controlMs).toFixed(2)} times libtirpc's` : "";
    console.log(`${label}${peakMib(server)} MiB, ${(elapsedMs / 1000).toFixed(2)} s${ratio}`);
    return elapsedMs;
  } catch (error) {
    console.log(`${label}failed: ${(error as Error).message.trim().split("\n").at(-1)}`);
    if (language !== "c") process.exitCode = 1;
    return Number.NaN;
  } finally {
    await server.destroy();
    group.remove();
  }
}

const lack = enterRpcbindNamespaces(missingCPackages());
if (lack !== undefined) throw new Error(lack);
const chosen = process.argv.slice(2);
for (const [name, load] of Object.entries(LOADS)) {
  console.log(name);
  const controlMs = await measure(load, "c");
  for (const language of LANGUAGES)
    if (chosen.length === 0 || chosen.includes(language)) await measure(load, language, controlMs);
}

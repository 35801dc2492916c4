/** Runs `kv_client import --format` on files at its limits, in the memory that the manual names. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { start } from "../../support/child-programs.ts";
import { MemoryCgroup } from "../../support/memory-cgroup.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import type { Clients } from "./clients.ts";
import { MIB, PeakMemory } from "./peak-memory.ts";
import type { Site } from "./site.ts";

const FILE_BYTES = 8 * MIB;
const KEYS = 250_000;
const TOKENS = 2_500_000;
/** With the value itself and the keys, these aliases give almost 64 million characters. */
const ALIASES = 63;
const ALIASED_CHARACTERS = 999_000;
const CLIENT_MEMORY_MIB = { json: 256, yaml: 1_024 };

export async function checkFullImport(site: Site, clients: Clients): Promise<void> {
  const kv = clients.kv(site.members);
  assert.match(await importText(site, "json", mapOf("json", KEYS + 1)), /more than 250000 values/);
  assert.match(await importText(site, "yaml", "#\n".repeat(TOKENS / 2 + 1)), /more than 2500000 YAML tokens/);
  assert.match(await importText(site, "yaml", aliasesOf(ALIASES + 1)), /more than 64000000 characters/);
  assert.is(await kv.count(), 0, "a rejected file has written keys");
  for (const format of ["json", "yaml"] as const) {
    await importText(site, format, mapOf(format, KEYS));
    assert.is(await kv.count({ prefix: format }), KEYS, `keys of the ${format} file are missing`);
  }
  await importText(site, "yaml", aliasesOf(ALIASES));
  assert.is(await kv.count({ prefix: "alias" }), ALIASES, "keys of the aliases are missing");
}

function aliasesOf(count: number): string {
  const aliases = Array.from({ length: count }, (_, at) => `alias${at}: *value`);
  return [`anchor: &value ${"v".repeat(ALIASED_CHARACTERS)}`, ...aliases].join("\n");
}

/** Returns a file of the largest size, which is valid in both formats. */
function mapOf(prefix: string, keys: number): string {
  const entries = Array.from({ length: keys }, (_, at) => `"${prefix}${at}": "${"v".repeat(15)}"`);
  return `{${entries.join(",\n")}}`.padEnd(FILE_BYTES);
}

/** Returns the command's standard error. */
async function importText(
  { subject, members }: Site,
  format: "json" | "yaml",
  text: string,
): Promise<string> {
  const file = join(scratchDirectory(), "input");
  writeFileSync(file, text);
  const group = new MemoryCgroup(CLIENT_MEMORY_MIB[format] * MIB);
  const client = [subject.node, join(subject.root, "bin", "kv_client"), `--server=${members[0]!.address}`];
  const program = start(group.wrap([...client, "--timeout=60s", "import", `--format=${format}`, file]));
  const peak = new PeakMemory();
  peak.follow(program.pid);
  const { code, signal } = await program.ended;
  peak.stop();
  group.remove();
  console.log(`  ${format}: exited with ${signal ?? code}, in ${peak.mib} MiB ${program.stderr().trim()}`);
  return program.stderr();
}

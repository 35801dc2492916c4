/** Measures memory, descriptors and disk use during a soak test, and presents them as a table. */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { judgeLevelling, SAMPLES_MIN } from "./levelling.ts";

const MIB = 1 << 20;
/** In an hour, this finds a leak of about 100 bytes per write. */
const MEMORY_GROWTH_MIB = 8;
/** In an hour, this finds a leak of one descriptor per restart of another server. */
const DESCRIPTOR_GROWTH = 6;
/** The log grows and shrinks in segments of 16 MiB, so two thirds of a run can differ by one segment. */
const DISK_GROWTH_MIB = 24;

/** The flags that make the memory of a Node.js process show what it retains. V8 otherwise enlarges its heap for minutes. */
export const MEASURED_NODE_FLAGS: readonly string[] = [
  "--max-semi-space-size=4",
  "--expose-gc",
  `--import=${new URL("./collect-garbage.mjs", import.meta.url)}`,
];

interface Gauge {
  readonly name: string;
  readonly allowedGrowth: number;
  readonly read: () => number;
  readonly samples: number[];
}

export class Resources {
  private readonly gauges: Gauge[] = [];

  /** Measures a process that runs until the end of the test. */
  addProcess(name: string, pid: number): void {
    this.add(`${name}: memory, MiB`, MEMORY_GROWTH_MIB, () => privateBytes(pid) / MIB);
    this.add(`${name}: descriptors`, DESCRIPTOR_GROWTH, () => readdirSync(`/proc/${pid}/fd`).length);
  }

  addDirectory(name: string, directory: string): void {
    this.add(`${name}: disk, MiB`, DISK_GROWTH_MIB, () => diskBytes(directory) / MIB);
  }

  sample(): void {
    for (const { read, samples } of this.gauges) samples.push(read());
  }

  get hasEnoughSamples(): boolean {
    return this.gauges.length > 0 && this.gauges.every(({ samples }) => samples.length >= SAMPLES_MIN);
  }

  /** Returns a Markdown table of all measurements, and the names of those that have not levelled off. */
  judge(): { table: string; growing: string[] } {
    const lines = [
      "| resource | first third | middle third | last third | peak | growth | allowed | verdict |",
      "|---|--:|--:|--:|--:|--:|--:|---|",
    ];
    const growing: string[] = [];
    for (const { name, samples, allowedGrowth } of this.gauges) {
      const { levels, growth, hasLevelledOff } = judgeLevelling(samples, allowedGrowth);
      const numbers = [...levels, Math.max(...samples), growth, allowedGrowth];
      const cells = numbers.map((number) => Math.round(number * 10) / 10);
      lines.push(`| ${[name, ...cells, hasLevelledOff ? "level" : "GROWS"].join(" | ")} |`);
      if (!hasLevelledOff) growing.push(name);
    }
    return { table: lines.join("\n"), growing };
  }

  private add(name: string, allowedGrowth: number, read: () => number): void {
    this.gauges.push({ name, allowedGrowth, read, samples: [] });
  }
}

/** The memory that a process has allocated, without mapped files such as `store.mdb`, which the kernel can reclaim. */
function privateBytes(pid: number): number {
  const fields = [
    ...readFileSync(`/proc/${pid}/status`, "utf8").matchAll(/^(?:RssAnon|VmSwap):\s+(\d+) kB$/gm),
  ];
  if (fields.length === 0) throw new Error(`process ${pid} has ended`);
  return fields.reduce((sum, [, kib]) => sum + Number(kib) * 1024, 0);
}

function diskBytes(directory: string): number {
  const names = readdirSync(directory, { recursive: true, encoding: "utf8" });
  // The server can delete a file after it was listed.
  const blocks = names.map((name) => statSync(join(directory, name), { throwIfNoEntry: false })?.blocks ?? 0);
  return blocks.reduce((sum, count) => sum + count * 512, 0);
}

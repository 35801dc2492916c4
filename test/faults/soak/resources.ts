/** Measures memory, descriptors and disk use during a soak test, and presents them as tables. */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { judgeLevelling, levelOf, SAMPLES_MIN } from "./levelling.ts";
import { nativeBytes } from "./native-memory.ts";

const MIB = 1 << 20;
/** In an hour, this finds a leak of about 100 bytes per write. */
const MEMORY_GROWTH_MIB = 8;
/** In an hour, this finds a leak of about 35 bytes per expired key. */
const HEAP_GROWTH_MIB = 4;
/** In an hour, this finds a leak of one descriptor per restart of another server. */
const DESCRIPTOR_GROWTH = 6;
/** The log grows and shrinks in segments of 16 MiB, so two quarters of a run can differ by one segment. */
const DISK_GROWTH_MIB = 24;
/** The speed of a shared machine varies by about as much as a put takes. */
const LATENCY_GROWTH_MS = 2;
const TIMELINE_ROWS = 12;

/** The flags that make the memory of a Node.js process show what it retains. V8 otherwise enlarges its heap for minutes. */
const MEASURED_NODE_FLAGS: readonly string[] = ["--max-semi-space-size=4", "--expose-gc"];

export const CLIENT_NODE_FLAGS: readonly string[] = [
  ...MEASURED_NODE_FLAGS,
  `--import=${new URL("./collect-garbage.mjs", import.meta.url)}`,
];

interface Gauge {
  readonly name: string;
  readonly allowedGrowth: number;
  readonly read: () => number;
  readonly samples: number[];
}

/** The contents of a file that `report-memory.mjs` writes. */
interface MemoryReport {
  /** The live objects. */
  readonly heapBytes: number;
  /** The contents of `/proc/PID/smaps` at the same moment. */
  readonly smaps: string;
}

export class Resources {
  private readonly gauges: Gauge[] = [];
  /** The gauges whose course over time is shown. */
  private readonly serverMemory: Gauge[] = [];
  private readonly sampleTimesMs: number[] = [];
  private readonly memoryReports = scratchDirectory();

  /** The flags with which a server reports its memory to `addServer`. */
  get serverNodeFlags(): string[] {
    const reporter = new URL("./report-memory.mjs", import.meta.url);
    reporter.searchParams.set("directory", this.memoryReports);
    return [...MEASURED_NODE_FLAGS, `--import=${reporter}`];
  }

  /** Measures a server that runs until the end of the test. */
  addServer(name: string, pid: number): void {
    const report = (): MemoryReport =>
      JSON.parse(readFileSync(join(this.memoryReports, `${pid}.json`), "utf8"));
    this.serverMemory.push(
      this.add(`${name}: live heap, MiB`, HEAP_GROWTH_MIB, () => report().heapBytes / MIB),
      this.add(`${name}: native memory, MiB`, MEMORY_GROWTH_MIB, () => nativeBytes(report().smaps) / MIB),
    );
    this.addDescriptors(name, pid);
  }

  /** Measures a client that runs until the end of the test. */
  addClient(name: string, pid: number): void {
    const status = (): string => readFileSync(`/proc/${pid}/status`, "utf8");
    this.add(`${name}: memory, MiB`, MEMORY_GROWTH_MIB, () => privateBytes(status()) / MIB);
    this.addDescriptors(name, pid);
  }

  addDirectory(name: string, directory: string): void {
    this.add(`${name}: disk, MiB`, DISK_GROWTH_MIB, () => diskBytes(directory) / MIB);
  }

  addLatency(name: string, readMs: () => number): void {
    this.add(`${name}: latency, ms`, LATENCY_GROWTH_MS, readMs);
  }

  sample(): void {
    for (const { read, samples } of this.gauges) samples.push(read());
    this.sampleTimesMs.push(performance.now());
  }

  get hasEnoughSamples(): boolean {
    return this.gauges.length > 0 && this.gauges.every(({ samples }) => samples.length >= SAMPLES_MIN);
  }

  /** Returns a Markdown table of all measurements, and the names of those that have not levelled off. */
  judge(): { table: string; growing: string[] } {
    const lines = [
      "| resource | first quarter | second | third | last | peak | growth | allowed | verdict |",
      "|---|--:|--:|--:|--:|--:|--:|--:|---|",
    ];
    const growing: string[] = [];
    for (const { name, samples, allowedGrowth } of this.gauges) {
      const { levels, growth, hasLevelledOff } = judgeLevelling(samples, allowedGrowth);
      const numbers = [...levels, Math.max(...samples), growth, allowedGrowth];
      lines.push(tableRow([name, ...numbers.map(rounded), hasLevelledOff ? "level" : "GROWS"]));
      if (!hasLevelledOff) growing.push(name);
    }
    return { table: lines.join("\n"), growing };
  }

  /** Returns a Markdown table of the server's memory, with the level in each of several equal parts of the run. */
  timeline(): string {
    const { serverMemory, sampleTimesMs } = this;
    const lines = [
      tableRow(["until minute", ...serverMemory.map(({ name }) => name)]),
      `|--:|${"--:|".repeat(serverMemory.length)}`,
    ];
    const startOf = (row: number): number => Math.floor((row * sampleTimesMs.length) / TIMELINE_ROWS);
    for (let row = 0; row < TIMELINE_ROWS; row++) {
      const end = startOf(row + 1);
      const minute = (sampleTimesMs[end - 1]! - sampleTimesMs[0]!) / 60_000;
      const levels = serverMemory.map(({ samples }) => levelOf(samples.slice(startOf(row), end)));
      lines.push(tableRow([minute, ...levels].map(rounded)));
    }
    return lines.join("\n");
  }

  /** The server's latest memory, as text. */
  get latestServerMemory(): string {
    return this.serverMemory.map(({ name, read }) => `${name} ${rounded(read())}`).join("; ");
  }

  private addDescriptors(name: string, pid: number): void {
    this.add(`${name}: descriptors`, DESCRIPTOR_GROWTH, () => readdirSync(`/proc/${pid}/fd`).length);
  }

  private add(name: string, allowedGrowth: number, read: () => number): Gauge {
    const gauge: Gauge = { name, allowedGrowth, read, samples: [] };
    this.gauges.push(gauge);
    return gauge;
  }
}

function rounded(number: number): number {
  return Math.round(number * 10) / 10;
}

function tableRow(cells: readonly (string | number)[]): string {
  return `| ${cells.join(" | ")} |`;
}

/**
 * The memory that a process has allocated, without mapped files such as `store.mdb`, which the kernel can reclaim.
 * @param status  the contents of `/proc/PID/status`
 */
function privateBytes(status: string): number {
  const fields = [...status.matchAll(/^(?:RssAnon|VmSwap):\s+(\d+) kB$/gm)];
  if (fields.length === 0) throw new Error(`process ${/^Pid:\s+(\d+)/m.exec(status)?.[1]} has ended`);
  return fields.reduce((sum, [, kib]) => sum + Number(kib) * 1024, 0);
}

function diskBytes(directory: string): number {
  const names = readdirSync(directory, { recursive: true, encoding: "utf8" });
  // The server can delete a file after it was listed.
  const blocks = names.map((name) => statSync(join(directory, name), { throwIfNoEntry: false })?.blocks ?? 0);
  return blocks.reduce((sum, count) => sum + count * 512, 0);
}

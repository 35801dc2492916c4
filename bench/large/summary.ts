import type { Comparison } from "../harness/comparison.ts";
import type { Measurement } from "./measure.ts";
import type { Figure } from "./phases.ts";
import type { Subject } from "./subject.ts";

/** The main figures of one subject, which `--json` saves. */
export class Summary {
  private readonly part: string;
  private readonly subject: Pick<Subject, "name" | "memoryMib">;
  private readonly figures = new Map<string, Figure>();
  private disruptions: number | undefined;

  /** Returns the figures of the first subject, beside those of the second. */
  static toJson(summaries: readonly Summary[]): string {
    const results = summaries[0]!.comparedWith(summaries[1]);
    const measured = summaries.map(({ settings }) => settings);
    return JSON.stringify({ results, measured, missing: [] }, null, 2);
  }

  constructor(part: string, subject: Pick<Subject, "name" | "memoryMib">) {
    this.part = part;
    this.subject = subject;
  }

  get settings(): string {
    return `${this.part}: ${this.subject.name} with ${this.subject.memoryMib} MiB for each server`;
  }

  add(name: string, figure: Figure): void {
    this.figures.set(name, figure);
  }

  addPhase(name: string, { outcome, putP99Ms, quietClient, hungDiskAlarms }: Measurement): void {
    if (outcome.figure !== undefined) this.add(name, outcome.figure);
    this.add(`${name}: p99 of another client's puts`, { value: putP99Ms, unit: "ms" });
    this.disruptions ??= 0;
    this.disruptions += (quietClient.elections ?? 0) + (quietClient.lostLock ? 1 : 0) + hungDiskAlarms;
  }

  comparedWith(peer: Summary | undefined): Comparison[] {
    const peerFigures = peer?.allFigures();
    return [...this.allFigures()].map(([benchmark, { unit, value }]) => {
      const other = peerFigures?.get(benchmark);
      const peerName = peer?.subject.name ?? "";
      return { benchmark, unit, sundial: [value], peer: other === undefined ? [] : [other.value], peerName };
    });
  }

  private allFigures(): Map<string, Figure> {
    if (this.disruptions === undefined) return this.figures;
    const disruptions: Figure = { value: this.disruptions, unit: "count" };
    return new Map(this.figures).set("elections, lost locks and hung-disk alarms", disruptions);
  }
}

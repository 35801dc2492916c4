import type { Comparison } from "../harness/comparison.ts";
import type { Measurement } from "./measure.ts";
import type { Figure } from "./phases.ts";
import type { Subject } from "./subject.ts";

/** The main figures of one subject, which `--json` saves. */
export class Summary {
  private readonly subject: Subject;
  private readonly figures = new Map<string, Figure>();
  private disruptions = 0;

  constructor(subject: Subject) {
    this.subject = subject;
  }

  get settings(): string {
    return `large: ${this.subject.name} with ${this.subject.memoryMib} MiB for each server`;
  }

  add(name: string, figure: Figure): void {
    this.figures.set(name, figure);
  }

  addPhase(name: string, { outcome, putP99Ms, quietClient, hungDiskAlarms }: Measurement): void {
    if (outcome.figure !== undefined) this.add(name, outcome.figure);
    this.add(`${name}: p99 of another client's puts`, { value: putP99Ms, unit: "ms" });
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
    const disruptions: Figure = { value: this.disruptions, unit: "count" };
    return new Map(this.figures).set("elections, lost locks and hung-disk alarms", disruptions);
  }
}

import { KV_LINES_MAX, type KvLine, KvSeverity } from "../../gen/kv.ts";
import type { Clock } from "../../platform/ports.ts";
import { fitting } from "../../protocol/refusal.ts";

/** A server's most recent log lines, for readers without access to its log. */
export class Journal {
  private readonly clock: Pick<Clock, "timeOfDayMs">;
  private kept: readonly KvLine[] = [];

  constructor(clock: Pick<Clock, "timeOfDayMs">) {
    this.clock = clock;
  }

  /** The retained log lines, oldest first. */
  get lines(): readonly KvLine[] {
    return this.kept;
  }

  add(text: string, severity: KvSeverity = KvSeverity.KV_INFO): void {
    const line = { timeMs: this.clock.timeOfDayMs(), severity, text: fitting(text) };
    this.kept = [...this.kept, line].slice(-KV_LINES_MAX);
  }
}

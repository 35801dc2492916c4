import type { Journal } from "../../kv/front/monitor/journal.ts";
import { KvSeverity } from "../../kv/gen/kv.ts";
import type { Clock } from "../../kv/platform/ports.ts";

/** `text` is the plain message, `timed` adds a timestamp and a level, and `json` writes one object per line. */
export const LOG_FORMATS = ["text", "timed", "json"] as const;
export type LogFormat = (typeof LOG_FORMATS)[number];

const LEVELS: Readonly<Record<KvSeverity, string>> = {
  [KvSeverity.KV_INFO]: "info",
  [KvSeverity.KV_WARNING]: "warning",
  [KvSeverity.KV_ERROR]: "error",
};

/** How many times an identical message is logged within `REPEAT_WINDOW_MS`. Further repeats are suppressed. */
const REPEATS_MAX = 3;
/** The period over which repeats of a message are counted, starting at its first occurrence. */
const REPEAT_WINDOW_MS = 600_000;
const REMEMBERED_MAX = 1_000;

interface Repeats {
  readonly sinceMs: number;
  times: number;
  /** The value of `ServerLog.lines` when the message was last logged. */
  line: number;
}

export interface LogLine {
  readonly text: string;
  readonly severity?: KvSeverity;
  /** The machine-readable kind of event, such as `elected`. */
  readonly event?: string;
  /** True if the line may name keys or clients. It then stays out of the recent events that every user can query. */
  readonly isPrivate?: boolean;
}

/** The server's log. It writes one line per event, and suppresses frequent repeats. */
export class ServerLog {
  /** The server's id. It is 0 for an etcd gateway, and null until the cluster has assigned an id. */
  server: number | null;
  /** If true, only warnings and errors are written. The journal still gets every line. */
  isQuiet: boolean = false;
  private readonly format: LogFormat;
  private readonly clock: Pick<Clock, "nowMs" | "timeOfDayMs">;
  private readonly write: (line: string) => void;
  private readonly journal: Journal;
  private readonly repeats = new Map<string, Repeats>();
  /** The number of lines that have been logged. */
  private lines = 0;
  /** The number of the last warning or error. */
  private lastProblem = 0;
  /** The number of the last other line that was not a frequent repeat itself. */
  private lastNews = 0;

  constructor(
    server: number | null,
    format: LogFormat,
    clock: Pick<Clock, "nowMs" | "timeOfDayMs">,
    write: (line: string) => void,
    journal: Journal,
  ) {
    this.server = server;
    this.format = format;
    this.clock = clock;
    this.write = write;
    this.journal = journal;
  }

  say({ text, severity = KvSeverity.KV_INFO, event, isPrivate = false }: LogLine): void {
    const repeats = this.countRepeat(text);
    const isProblem = severity !== KvSeverity.KV_INFO;
    const isFrequent = repeats.times > REPEATS_MAX;
    // Keep a repeat that may be the recovery from a logged problem, or the relapse after a logged recovery. Without it,
    // the earlier state would seem to last.
    const mayChangeState = repeats.line < (isProblem ? this.lastNews : this.lastProblem);
    if (isFrequent && !mayChangeState) return;
    this.lines += 1;
    repeats.line = this.lines;
    if (isProblem) this.lastProblem = this.lines;
    else if (!isFrequent) this.lastNews = this.lines;
    const note = repeats.times === REPEATS_MAX ? " (repeated often; suppressed for the next 10 minutes)" : "";
    if (!isPrivate) this.journal.add(`${text}${note}`, severity);
    if (isProblem || !this.isQuiet) this.write(this.lineOf(`${text}${note}`, severity, event));
  }

  /** Counts an occurrence of a message, and returns its current window. */
  private countRepeat(text: string): Repeats {
    const { repeats } = this;
    const nowMs = this.clock.nowMs();
    const before = repeats.get(text);
    if (before !== undefined && nowMs - before.sinceMs < REPEAT_WINDOW_MS) {
      before.times += 1;
      return before;
    }
    if (repeats.size >= REMEMBERED_MAX) repeats.clear();
    const first = { sinceMs: nowMs, times: 1, line: this.lines };
    repeats.set(text, first);
    return first;
  }

  private lineOf(text: string, severity: KvSeverity, event: string | undefined): string {
    const { server, format } = this;
    const speaker = server === 0 ? "gateway" : server === null ? "new server" : `server ${server}`;
    if (format === "text") return `${speaker}: ${text}`;
    const time = new Date(this.clock.timeOfDayMs()).toISOString();
    const level = LEVELS[severity];
    if (format === "json") return JSON.stringify({ time, level, server, event, text });
    return `${time} ${level} ${speaker}: ${text.replace(/\s*\n\s*/g, " | ")}`;
  }
}

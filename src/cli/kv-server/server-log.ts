import type { Journal } from "../../kv/front/monitor/journal.ts";
import { KvSeverity } from "../../kv/gen/kv.ts";
import type { Clock } from "../../kv/platform/ports.ts";

/** `text`: as it is said; `timed`: with time and level; `json`: an object a line. */
export const LOG_FORMATS = ["text", "timed", "json"] as const;
export type LogFormat = (typeof LOG_FORMATS)[number];

const LEVELS: Readonly<Record<KvSeverity, string>> = {
  [KvSeverity.KV_INFO]: "info",
  [KvSeverity.KV_WARNING]: "warning",
  [KvSeverity.KV_ERROR]: "error",
};

/** The same words are said so often … */
const TIMES = 3;
/** … in so long, and then not for as long. */
const SPELL_MS = 600_000;
const REMEMBERED_MAX = 1_000;

interface Said {
  readonly sinceMs: number;
  times: number;
}

export interface LogLine {
  readonly text: string;
  readonly severity?: KvSeverity;
  /** What happened, in one word for programs. */
  readonly event?: string;
  /** It may name keys, which are the business of those alone who read the log. */
  readonly isPrivate?: boolean;
}

/** What a server says to its operator: a line for each event, and none again and again for ever. */
export class ServerLog {
  /** 0: a gateway to etcd. null: the cluster has not said yet which server this is. */
  server: number | null;
  private readonly format: LogFormat;
  private readonly clock: Pick<Clock, "nowMs" | "timeOfDayMs">;
  private readonly write: (line: string) => void;
  private readonly journal: Journal;
  private readonly said = new Map<string, Said>();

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
    const times = this.timesSaid(text);
    if (times > TIMES) return;
    const note = times === TIMES ? " (repeated often; suppressed for the next 10 minutes)" : "";
    if (!isPrivate) this.journal.add(`${text}${note}`, severity);
    this.write(this.lineOf(`${text}${note}`, severity, event));
  }

  /** How often it was said lately, this time included. */
  private timesSaid(text: string): number {
    const { said } = this;
    const nowMs = this.clock.nowMs();
    const before = said.get(text);
    if (before !== undefined && nowMs - before.sinceMs < SPELL_MS) {
      before.times += 1;
      return before.times;
    }
    if (said.size >= REMEMBERED_MAX) said.clear();
    said.set(text, { sinceMs: nowMs, times: 1 });
    return 1;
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

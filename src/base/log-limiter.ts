/** Peers can influence the topics, so their number is bounded. */
const TOPICS_MAX = 1_000;

/** Lets a line about each topic into a log at most once in an interval. */
export class LogLimiter {
  private readonly intervalMs: number;
  private readonly loggedAtMs = new Map<string, number>();

  constructor(intervalMs: number) {
    this.intervalMs = intervalMs;
  }

  /** Returns whether a line may be logged now. If so, the topic's next interval begins. */
  allows(nowMs: number, topic: string = ""): boolean {
    const { loggedAtMs } = this;
    if (nowMs - (loggedAtMs.get(topic) ?? Number.NEGATIVE_INFINITY) < this.intervalMs) return false;
    if (loggedAtMs.size >= TOPICS_MAX) loggedAtMs.clear();
    loggedAtMs.set(topic, nowMs);
    return true;
  }
}

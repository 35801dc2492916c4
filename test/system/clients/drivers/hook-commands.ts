/** The driver's commands for the call hook. */
import { AsyncLocalStorage } from "node:async_hooks";
import { observeCalls } from "../../../../src/kv/index.ts";

type Commands = Record<string, (...words: string[]) => Promise<unknown>>;

const labels = new AsyncLocalStorage<string>();
const calls: string[] = [];
let waitsBegun = 0;

function fail(): never {
  throw new Error("a bug in the hook");
}

export const hookCommands = (answerTo: (words: readonly string[]) => Promise<string>): Commands => ({
  async "report-calls"() {
    observeCalls(({ operation, background }) => {
      if (operation === "wait") waitsBegun += 1;
      const label = labels.getStore() ?? "-";
      const kind = background ? "background" : "foreground";
      return ({ outcome, server = "-", attempts, queuedMs, durationMs }) => {
        const times = [queuedMs, durationMs].map(Math.floor);
        calls.push([operation, outcome, server, attempts, kind, label, ...times].join());
      };
    });
  },
  /** Installs a hook that throws at the start of each get, and at the end of every other call. */
  async "report-calls-and-fail"() {
    observeCalls(({ operation }) => (operation === "get" ? fail() : fail));
  },
  /** Runs a command with a label in its asynchronous context. */
  traced: (label, ...words) => labels.run(label, answerTo, words),
  "waits-begun": async () => waitsBegun,
  calls: async () => calls.splice(0).join(" ") || undefined,
});

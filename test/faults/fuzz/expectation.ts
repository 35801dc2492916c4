import type { Ending } from "./fuzz-case.ts";
import { type Answer, type AnswerRules, answerTo } from "./oracle.ts";
import { readRecords } from "./record-stream.ts";

/** Replies of more bytes than this need not have left when a violation closes the connection. */
const LEFT_AT_ONCE_BYTES = 32 * 1024;

/** What has to come back on a connection. */
export interface Expectation {
  /** In the order of the calls; replies may come in any. */
  readonly answers: readonly Answer[];
  /** Those that must not be missing when the connection is closed. */
  readonly needed: readonly Answer[];
  /** "end": all replies have come when the connection ends; "violation": it is closed, when is the server's business. */
  readonly close: "none" | "end" | "violation";
}

/** What a server has to do with `stream`, and then with `ending`. */
export function expectationOf(stream: Buffer, ending: Ending, rules: AnswerRules = {}): Expectation {
  const { messages, end } = readRecords(stream);
  const answers: Answer[] = [];
  for (const message of messages) {
    const answer = answerTo(message, rules);
    // Neither a call nor the reply to one: nothing behind it can be trusted.
    if (answer === undefined) return violated(answers, rules);
    answers.push(answer);
  }
  if (end === "broken") return violated(answers, rules);
  return { answers, needed: answers, close: ending === "open" ? "none" : "end" };
}

/** Replies to the calls before a violation come as far as they can leave at once, which those that TLS has to encrypt cannot. */
function violated(answers: readonly Answer[], { isTls = false }: AnswerRules): Expectation {
  const bytes = answers.reduce((sum, answer) => sum + answer.bytes.length, 0);
  const leaveAtOnce = !isTls && bytes <= LEFT_AT_ONCE_BYTES;
  const needed = leaveAtOnce ? answers.filter((answer) => !answer.isLater) : [];
  return { answers, needed, close: "violation" };
}

import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import type { HostPort } from "../../../src/oncrpc/index.ts";
import type { FuzzCase } from "./fuzz-case.ts";
import { PROG } from "./gauntlet-model.ts";
import { words } from "./items.ts";
import type { CaseResult, Lane, Way } from "./lane.ts";
import { type Answer, type AnswerRules, answerTo, describeReply, withinBytes } from "./oracle.ts";

/** The most that a datagram carries over IPv4; messages with more cannot be sent. */
const DATAGRAM_BYTES_MAX = 65_507;
/** `UdpLimits.replyLimitBytes`, as it is by default: a server answers SYSTEM_ERR in place of a larger reply. */
const REPLY_BYTES_MAX = 8800;
/** The system drops datagrams that come faster than the server reads: what has no answer is sent again so long after. */
const AGAIN_MS = 250;

/** Sends each message as a datagram, whatever records the case would make of it. */
export function datagramWay(to: HostPort, rules: AnswerRules = {}): Way {
  return { name: "udp", newLane: (patienceMs) => new DatagramLane(to, rules, patienceMs) };
}

interface Sent {
  readonly message: Buffer;
  /** undefined: there must be none, since it is not a call. */
  readonly answer: Answer | undefined;
}

class DatagramLane implements Lane {
  private readonly to: HostPort;
  private readonly rules: AnswerRules;
  private readonly patienceMs: number;
  private socket: Socket | undefined;
  private readonly received: Buffer[] = [];
  private error: Error | undefined;
  private wake: (() => void) | undefined;
  /** Replies that may come once more, since their calls were sent again. */
  private repeats: readonly Answer[] = [];
  private probes = 0;

  constructor(to: HostPort, rules: AnswerRules, patienceMs: number) {
    this.to = to;
    this.rules = rules;
    this.patienceMs = patienceMs;
  }

  async play(fuzzCase: FuzzCase): Promise<CaseResult> {
    const sent = this.messagesOf(fuzzCase);
    const missing = new Set(sent.filter(({ answer }) => answer !== undefined));
    await this.opened();
    for (const { message } of sent) this.send(message);
    const sentMs = performance.now();
    let wasSentAgain = false;
    let problem = this.take(missing);
    while (problem === undefined && missing.size > 0) {
      if (performance.now() - sentMs > this.patienceMs) {
        const left = [...missing].map(({ answer }) => describeReply(answer!.bytes)).join(", ");
        problem = `silence: the reply ${left} never came, within ${this.patienceMs} ms`;
      } else if (!(await this.somethingComes())) {
        wasSentAgain = true;
        this.repeats = sent.flatMap(({ answer }) => answer ?? []);
        for (const { message } of missing) this.send(message);
      }
      problem ??= this.take(missing);
    }
    if (!wasSentAgain) this.repeats = [];
    if (problem !== undefined) this.close();
    const answers = sent.flatMap(({ answer }) => answer?.kind ?? []);
    return { problem, answers, wasClosed: false, tookMs: performance.now() - sentMs };
  }

  close(): void {
    this.socket?.close();
    this.socket = undefined;
    this.received.length = 0;
  }

  /**
   * What is sent in a case, and what has to come back. Behind it comes a call that is answered: then whatever comes to those
   * before it at once has come, too.
   */
  private messagesOf({ messages }: FuzzCase): Sent[] {
    const probe = words(++this.probes, 0, 2, PROG, 4, 0, 0, 0, 0, 0);
    const isTwin = (message: Buffer, i: number): boolean =>
      messages.findIndex((one) => one.equals(message)) < i;
    return (
      [...messages, probe]
        .filter((message) => message.length <= DATAGRAM_BYTES_MAX)
        .map((message) => ({ message, answer: withinBytes(answerTo(message, this.rules), REPLY_BYTES_MAX) }))
        // A call that comes again is answered again, but not while it is carried out.
        .filter(({ message, answer }, i) => answer?.isLater !== true || !isTwin(message, i))
    );
  }

  private async opened(): Promise<void> {
    if (this.socket !== undefined) return;
    const socket = createSocket("udp4");
    socket.on("message", (message: Buffer) => {
      this.received.push(message);
      this.wake?.();
    });
    socket.on("error", (error) => {
      this.error = error;
      this.wake?.();
    });
    socket.connect(this.to.port, this.to.host);
    await once(socket, "connect");
    this.socket = socket;
  }

  private send(message: Buffer): void {
    this.socket?.send(message);
  }

  /** Takes the replies that have come out of `missing`. Returns what is wrong with one. */
  private take(missing: Set<Sent>): string | undefined {
    if (this.error !== undefined) return `the socket failed: ${this.error.message}`;
    for (let reply = this.received.shift(); reply !== undefined; reply = this.received.shift()) {
      const came = reply;
      const answered = [...missing].find(({ answer }) => answer?.isMetBy(came));
      if (answered !== undefined) missing.delete(answered);
      else if (!this.repeats.some((answer) => answer.isMetBy(came))) {
        const expected = [...missing].map(({ answer }) => describeReply(answer!.bytes)).join("; ");
        return `a wrong reply: ${describeReply(came)} (${came.toString("hex")}); expected: ${expected || "none"}`;
      }
    }
    return undefined;
  }

  /** Waits for a datagram, or for some time. Returns false when none has come. */
  private somethingComes(): Promise<boolean> {
    return new Promise((resolve) => {
      const done = (comes: boolean): void => {
        clearTimeout(timer);
        this.wake = undefined;
        resolve(comes);
      };
      const timer = setTimeout(() => done(false), AGAIN_MS);
      this.wake = () => done(true);
    });
  }
}

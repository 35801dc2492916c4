/** Process: very many clients at a time, each with a connection of its own. */
import { setTimeout as sleep } from "node:timers/promises";
import type { HostPort } from "../../../src/oncrpc/index.ts";
import { fragment } from "./framing.ts";
import { PROG, procedureNamed } from "./gauntlet-model.ts";
import { words } from "./items.ts";
import { type Answer, answerTo } from "./oracle.ts";
import { Wire } from "./wire.ts";
import { reportFaults, serveParent } from "./worker.ts";

/** More connections that are being made at a time would overrun the server's queue of them (listen(2)). */
const CONNECTING_MAX = 200;
const PATIENCE_MS = 60_000;

let wires: Wire[] = [];

/** A call of a procedure with so many words as its argument, as a record; and the answer to it. */
function callOf(name: string, xid: number, args: readonly number[]): { record: Buffer; answer: Answer } {
  const { vers, proc } = procedureNamed(name);
  const message = words(xid, 0, 2, PROG, vers, proc, 0, 0, 0, 0, ...args);
  return { record: fragment(message, true), answer: answerTo(message)! };
}

function smallCall(xid: number): { record: Buffer; answer: Answer } {
  return callOf("GAUNTLET_ONLY", xid, [~xid]);
}

async function isAnswered(wire: Wire, answer: Answer): Promise<boolean> {
  await wire.until(() => wire.replies.length > 0 || wire.isOver, PATIENCE_MS);
  const reply = wire.replies.shift();
  return reply !== undefined && answer.isMetBy(reply);
}

async function countOf(answered: readonly Promise<boolean>[]): Promise<number> {
  return (await Promise.all(answered)).filter((is) => is).length;
}

const functions = {
  /** Makes so many connections. */
  async connect({
    to,
    count,
    readAtOnce,
  }: {
    to: HostPort;
    count: number;
    readAtOnce: boolean;
  }): Promise<void> {
    let left = count;
    const loop = async (): Promise<void> => {
      while (left-- > 0) wires.push(await Wire.open({ host: to.host, port: to.port }, readAtOnce));
    };
    await Promise.all(Array.from({ length: CONNECTING_MAX }, loop));
  },

  /** Has each make a call. Returns how many were answered right. */
  exchange({ halfClose }: { halfClose: boolean }): Promise<number> {
    const answered = wires.map((wire, xid) => {
      const { record, answer } = smallCall(xid);
      wire.send(record);
      if (halfClose) wire.halfClose();
      return isAnswered(wire, answer);
    });
    return countOf(answered);
  },

  /** Has each make a call, a byte at a time; all take turns. Returns how many were answered right. */
  async drip({ pauseMs }: { pauseMs: number }): Promise<number> {
    const calls = wires.map((_, xid) => smallCall(xid));
    for (let at = 0; at < calls[0]!.record.length; at++) {
      for (const [i, wire] of wires.entries()) wire.send(calls[i]!.record.subarray(at, at + 1));
      await sleep(pauseMs);
    }
    return countOf(wires.map((wire, i) => isAnswered(wire, calls[i]!.answer)));
  },

  /** Has so many send the beginning of a record. */
  beginRecord({ count }: { count: number }): void {
    for (const wire of wires.slice(0, count))
      wire.send(Buffer.concat([words(0x8001_0000), Buffer.alloc(500)]));
  },

  /** Has each send a byte of a long record every so often, until the connection is closed. Returns how many were. */
  async dripForEver({ pauseMs }: { pauseMs: number }): Promise<number> {
    const startMs = performance.now();
    for (const wire of wires) wire.send(words(0x8001_0000));
    const isOn = (): boolean =>
      wires.some((wire) => !wire.isOver) && performance.now() - startMs < PATIENCE_MS;
    while (isOn()) {
      for (const wire of wires) if (!wire.isOver) wire.send(Buffer.alloc(1));
      await sleep(pauseMs);
    }
    return functions.ended();
  },

  /** Has each ask, so many times, for a list as long as that. */
  flood({ calls, links }: { calls: number; links: number }): void {
    const list = Array.from({ length: links }, () => [1, 1]).flat();
    const { record } = callOf("GAUNTLET_LIST", 1, [...list, 1, 0]);
    for (const wire of wires) for (let left = calls; left > 0; left--) wire.send(record);
  },

  /** Has each read what it was sent. Returns how many replies come to all of them together, `calls` to each at the most. */
  async read({ calls }: { calls: number }): Promise<number> {
    for (const wire of wires) wire.resume();
    const counts = wires.map(async (wire) => {
      await wire.until(() => wire.replies.length >= calls || wire.isOver, PATIENCE_MS);
      return wire.replies.length;
    });
    return (await Promise.all(counts)).reduce((sum, count) => sum + count, 0);
  },

  /** Has each read what it was sent. Returns how many get `calls` replies, and how many come to the end of their connection before. */
  async readOrEnd({ calls }: { calls: number }): Promise<{ whole: number; ended: number }> {
    await functions.read({ calls });
    const whole = wires.filter((wire) => wire.replies.length === calls).length;
    return { whole, ended: wires.filter((wire) => wire.isOver && wire.replies.length < calls).length };
  },

  /** How many have been disconnected. */
  ended(): number {
    return wires.filter((wire) => wire.isOver).length;
  },

  /** Waits until so many have been disconnected. */
  async untilEnded({ count }: { count: number }): Promise<number> {
    const giveUpMs = performance.now() + PATIENCE_MS;
    while (functions.ended() < count && performance.now() < giveUpMs) await sleep(20);
    return functions.ended();
  },

  /** Resets all connections. */
  leave(): void {
    for (const wire of wires) wire.abort();
    wires = [];
  },
};

export type CrowdFunctions = typeof functions;

reportFaults();
serveParent(functions);

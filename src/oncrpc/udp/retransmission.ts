import type { OptionNames } from "../../base/options.ts";
import { RETRANSMIT_MAX_MS, RETRANSMIT_MIN_MS } from "../policy.ts";

/** The intervals at which an unanswered UDP call is retransmitted. */
export interface RetransmissionOptions {
  /**
   * The delay before the first retransmission, in milliseconds. It should exceed the usual time of a call, because
   * a server without a duplicate request cache executes every copy. Default: 1000, as RFC 8085 §3.1.1 advises for
   * an unknown round-trip time.
   */
  readonly minMs?: number | undefined;
  /**
   * The maximum delay, in milliseconds. Each retransmission doubles the delay up to this value. Default: 16,000,
   * or `minMs` if that is larger.
   */
  readonly maxMs?: number | undefined;
}

export const RETRANSMISSION_NAMES: OptionNames<RetransmissionOptions> = { minMs: "value", maxMs: "value" };

/**
 * How long to wait for a reply to a call that was sent `sends` times. The delay doubles each time, and is randomly
 * extended by up to half, so that clients that lost their replies at the same moment do not send again all at once.
 *
 * @param random  a number from 0 to 1
 */
export function retransmissionDelayMs(sends: number, random: number, options: RetransmissionOptions): number {
  const { minMs = RETRANSMIT_MIN_MS, maxMs = Math.max(minMs, RETRANSMIT_MAX_MS) } = options;
  return Math.min(maxMs, minMs * 2 ** (sends - 1)) * (1 + random / 2);
}

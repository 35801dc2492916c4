import type { Socket } from "node:net";
import { formatAddress } from "../address.ts";
import { ADDRESS_HEAD_START_MS } from "../policy.ts";

const AVOIDED_MAX = 1_000;

/** The servers that accepted a connection and then failed, as `ip:port`, with the latest failure last. */
let avoided: readonly string[] = [];

/** Makes new connections try `peer` after the other addresses of its host name. */
export function avoidAddress(peer: string): void {
  avoided = [...avoided.filter((other) => other !== peer), peer].slice(-AVOIDED_MAX);
}

/** Sorts IP addresses into the order in which to try them. */
export function inPreferredOrder(ips: readonly string[], port: number): string[] {
  const rank = (ip: string): number => avoided.indexOf(formatAddress(ip, port));
  return [...ips].sort((a, b) => rank(a) - rank(b));
}

/**
 * Returns the first connection that succeeds. All attempts start within half of the timeout. Unlike in `net.connect`,
 * an attempt continues when the next one starts, so a distant server is reached too.
 *
 * @throws the first error, if all attempts fail
 */
export function raceAddresses(
  lookup: Promise<readonly string[]>,
  connect: (ip: string, signal: AbortSignal) => Promise<Socket>,
  signal: AbortSignal,
  timeoutMs: number,
): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const attempts: AbortController[] = [];
    const errors: unknown[] = [];
    let timer: NodeJS.Timeout | undefined;
    let isOver = false;
    const end = (): void => {
      isOver = true;
      clearTimeout(timer);
      signal.removeEventListener("abort", giveUp);
      for (const attempt of attempts) attempt.abort();
    };
    const fail = (error: unknown): void => {
      end();
      reject(error);
    };
    const giveUp = (): void => fail(signal.reason);
    const succeed = (socket: Socket): void => {
      if (isOver) socket.destroy();
      end();
      resolve(socket);
    };
    const startNext = (ips: readonly string[]): void => {
      const ip = ips[attempts.length];
      if (isOver || ip === undefined) return;
      const attempt = new AbortController();
      attempts.push(attempt);
      clearTimeout(timer);
      timer = setTimeout(startNext, Math.min(ADDRESS_HEAD_START_MS, timeoutMs / 2 / ips.length), ips);
      connect(ip, attempt.signal).then(succeed, (error: unknown) => {
        errors.push(error);
        if (errors.length === ips.length) fail(errors[0]);
        else startNext(ips);
      });
    };
    signal.addEventListener("abort", giveUp);
    lookup.then(startNext, fail);
  });
}

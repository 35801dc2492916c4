/** The properties of a link between two hosts. */
export interface LinkShape {
  readonly rttMs: number;
  /** The bandwidth in each direction, in Mbit/s. A server's limited links share it when sending. Default: unlimited. */
  readonly mbit?: number;
  /** The share of packets that is lost in each direction. Default: 0. */
  readonly lossPercent?: number;
}

export const LOCAL_LINK: LinkShape = { rttMs: 0 };

/**
 * Parses `RTT_MS/MBIT` or `RTT_MS/MBIT/LOSS_PERCENT`.
 * @throws RangeError
 */
export function parseLinkShape(text: string): LinkShape {
  const match = /^(\d+)\/([1-9]\d*)(?:\/(\d\d?(?:\.\d+)?))?$/.exec(text);
  if (match === null)
    throw new RangeError(`a link must be RTT_MS/MBIT[/LOSS_PERCENT], such as 30/10; got "${text}"`);
  return { rttMs: Number(match[1]), mbit: Number(match[2]), lossPercent: Number(match[3] ?? 0) };
}

export function formatLinkShape({ rttMs, mbit, lossPercent = 0 }: LinkShape): string {
  const parts = [`${rttMs} ms`];
  if (mbit !== undefined) parts.push(`${mbit} Mbit/s`);
  if (lossPercent > 0) parts.push(`${lossPercent}% loss`);
  return parts.join(", ");
}

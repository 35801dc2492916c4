/** A duration as the programs print it, such as `0.4 ms`, `12s` or `1m 5s`. */
const DURATION = /\b\d+(?:\.\d+)? ?(?:ms|[smhd])(?: \d+[smh])*\b/g;
const SIZE = /\b\d+(?:\.\d+)? (?:bytes|B|[kKMGT]i?B)\b/g;

/**
 * Masks each duration and size together with its unit. A program chooses the unit by the measured value, so a slow machine
 * can print minutes where a recording has seconds.
 */
export function withoutMeasurements(text: string): string {
  return text.replace(DURATION, "<duration>").replace(SIZE, "<size>");
}

export { DURATION_UNITS, parseDuration } from "../../page/duration.js";

/** Formats a duration, such as `5s`, in the syntax that `parseDuration` accepts. */
export function durationText(ms: number): string {
  if (ms >= 86_400_000 && ms % 86_400_000 === 0) return `${ms / 86_400_000}d`;
  return ms % 1_000 === 0 && ms > 0 ? `${ms / 1_000}s` : `${ms}ms`;
}

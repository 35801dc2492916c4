import { withoutAdditions } from "../../released/additions.ts";

/** Whether two results have the same lines. A line of JSON may have gained fields. */
export function isSameResult(released: string, today: string): boolean {
  const releasedLines = released.split("\n");
  const todayLines = today.split("\n");
  return (
    releasedLines.length === todayLines.length &&
    releasedLines.every((line, at) => line === todayLines[at] || onlyAddsFields(line, todayLines[at]!))
  );
}

/** Scripts also search JSON as text, so its spelling must stay the same. */
function onlyAddsFields(released: string, today: string): boolean {
  try {
    const value: unknown = JSON.parse(today);
    return (
      JSON.stringify(value) === today &&
      JSON.stringify(withoutAdditions(value, JSON.parse(released))) === released
    );
  } catch {
    return false;
  }
}

/** Returns a name in lower case, without the underscores and dashes between its words. */
export function plainSpelling(name: string): string {
  return name.toLowerCase().replaceAll(/(?<=.)[_-]/g, "");
}

/**
 * Whether `typed` differs from `right` by one letter that is missing, added, wrong, or swapped with the next. In a short
 * word only a swap counts, because the other changes too often give another word.
 */
export function isOneSlipApart(right: string, typed: string): boolean {
  let at = 0;
  while (at < right.length && right[at] === typed[at]) at += 1;
  const sameFrom = (inRight: number, inTyped: number): boolean =>
    right.slice(at + inRight) === typed.slice(at + inTyped);
  const isSwapped = right[at] === typed[at + 1] && right[at + 1] === typed[at] && sameFrom(2, 2);
  return isSwapped || (right.length > 4 && (sameFrom(1, 0) || sameFrom(0, 1) || sameFrom(1, 1)));
}

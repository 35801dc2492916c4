/**
 * Checks a relation between the values of a `policy.ts`. It runs when that file is loaded, so a change that breaks the
 * relation fails in the first test. It compares only constants, never options.
 */
export function assertPolicy(holds: boolean, rule: string): void {
  if (!holds) throw new Error(`the values in a policy.ts break this rule: ${rule}`);
}

/**
 * The files that would qualify for the quick suite, but take too much of its time. `npm test -- --times` shows the
 * candidates. `.ci/run` runs them on the same versions of Node.js as the quick suite.
 */
export const COSTLY_FILES: ReadonlySet<string> = new Set([]);

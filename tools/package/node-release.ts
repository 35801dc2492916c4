/** The version of Node.js that the packages of a release bundle. `ops/Containerfile` uses the same version. */
export const RELEASE_NODE_MAJOR = 26;

/** The last day of support for each major version, from the schedule of the Node.js Release Working Group. */
const END_OF_LIFE: Readonly<Record<number, string>> = {
  26: "2029-04-30",
};

/** Returns a warning if this version of Node.js no longer gets security updates, or is not the one for releases. */
export function bundledNodeWarning(version: string, now: Date): string | undefined {
  const major = Number.parseInt(version, 10);
  const end = END_OF_LIFE[major];
  if (end !== undefined && now.toISOString().slice(0, 10) > end)
    return `the packages bundle Node.js ${version}, which reached its end of life on ${end} and gets no security updates; build them with a maintained version`;
  if (major !== RELEASE_NODE_MAJOR)
    return `the packages bundle Node.js ${version}; build a release with Node.js ${RELEASE_NODE_MAJOR}`;
  return undefined;
}

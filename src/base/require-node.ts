/**
 * Throws when it is loaded on a Node.js that is older than `engines` in `package.json`. Each library imports it first.
 * Most calls would work there, and the first failed connection would then end the application.
 */
const REQUIRED_MAJOR = 26;
const REQUIRED_MINOR = 15;

const { node, bun, deno } = process.versions;
const [major = 0, minor = 0] = node.split(".").map(Number);
const isOld = major < REQUIRED_MAJOR || (major === REQUIRED_MAJOR && minor < REQUIRED_MINOR);

// Bun and Deno report a version of Node.js that does not describe their features.
if (isOld && bun === undefined && deno === undefined)
  throw new Error(
    `Sundial needs Node.js ${REQUIRED_MAJOR}.${REQUIRED_MINOR} or later, but this is ${node}; upgrade Node.js`,
  );

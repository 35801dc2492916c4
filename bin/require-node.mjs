/** Exits with one line if Node.js is older than `engines` in `package.json`. Import it first, and keep its syntax old. */
const REQUIRED_MAJOR = 26;
const REQUIRED_MINOR = 15;

const { node, bun, deno } = process.versions;
const [major, minor] = node.split(".").map(Number);
const isOld = major < REQUIRED_MAJOR || (major === REQUIRED_MAJOR && minor < REQUIRED_MINOR);

// Bun and Deno report a version of Node.js that does not describe their features.
if (isOld && !bun && !deno) {
  console.error(
    `Sundial needs Node.js ${REQUIRED_MAJOR}.${REQUIRED_MINOR} or later, but ${process.execPath} is ${node}; upgrade Node.js`,
  );
  process.exit(1);
}

/**
 * Importing this throws on a Node.js that is too old. The libraries import it first, because npm
 * only warns about `engines`.
 */
const OLDEST = "26.14";

const { node, bun } = process.versions;
const [major = 0, minor = 0] = node.split(".").map(Number);
const [majorMin = 0, minorMin = 0] = OLDEST.split(".").map(Number);

// Bun reports the version of some Node.js, whatever its own features are.
if (bun === undefined && (major - majorMin || minor - minorMin) < 0) {
  throw new Error(`Holdfast needs Node.js ${OLDEST} or newer, but this is Node.js ${node}`);
}

/** What the two builds need of a machine. It is checked before anything is installed. */

/** As `engines` in package.json. Older releases lack `zlib.crc32c`. */
const NODE_OLDEST = "26.14";
/** Each of these comes with a prebuilt binary, in an optional package for each system. */
const COMPILERS = ["typescript", "rollup", "esbuild"];
export const CLIENT_TOOLS = [...COMPILERS, "@types/node"];

export const THIS_MACHINE = {
  platform: process.platform,
  arch: process.arch,
  node: process.versions.node,
};

function tooOld(node) {
  if (node.localeCompare(NODE_OLDEST, "en", { numeric: true }) >= 0) return undefined;
  return `Node.js ${node} is too old; install Node.js ${NODE_OLDEST} or newer`;
}

/** Returns why the machine cannot build the server, or undefined. */
export function serverUnsupportedReason({ platform, node }) {
  if (platform !== "win32") return tooOld(node);
  return (
    "the server does not run on Windows: use WSL 2; " +
    'to build only the client library, run "npm run package:client"'
  );
}

/** Returns why the machine cannot build the client, or undefined. `packages` is the lock file's. */
export function clientUnsupportedReason({ platform, arch, node }, packages) {
  const hasBinary = (tool) =>
    Object.keys(packages[`node_modules/${tool}`].optionalDependencies)
      .map((name) => packages[`node_modules/${name}`])
      .some((binary) => binary?.os?.includes(platform) && binary.cpu?.includes(arch));
  const missing = COMPILERS.find((tool) => !hasBinary(tool));
  if (missing === undefined) return tooOld(node);
  return (
    `the build needs ${missing}, which has no binary for ${platform}-${arch}: ` +
    "build the package on Linux, macOS or Windows on x64 or arm64, and copy it here"
  );
}

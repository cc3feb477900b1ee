/** What the two builds need of a machine. It is checked before anything is installed. */

export const NODE_MAJOR_WANTED = 24;
/** The oldest of `engines` in package.json. */
const NODE_OLDEST = "20.18";
/** Each of these comes with a prebuilt binary, in an optional package for each system. */
const COMPILERS = ["typescript", "rollup", "esbuild"];
export const CLIENT_TOOLS = [...COMPILERS, "@types/node"];

export const THIS_MACHINE = {
  platform: process.platform,
  arch: process.arch,
  node: process.versions.node,
  hasGlibc: () => process.report.getReport().header.glibcVersionRuntime !== undefined,
};

function isOlder(version, wanted) {
  const [major, minor] = version.split(".").map(Number);
  const [majorWanted, minorWanted = 0] = String(wanted).split(".").map(Number);
  return major < majorWanted || (major === majorWanted && minor < minorWanted);
}

function tooOld(node, wanted) {
  return `Node.js ${node} is too old: install ${wanted} or newer`;
}

/** Returns why the machine cannot build the server, or undefined. */
export function serverUnsupportedReason({ platform, arch, node, hasGlibc }) {
  const clientOnly = 'to build only the client library, run "npm run package:client"';
  if (platform === "win32") return `the server does not run on Windows: use WSL 2; ${clientOnly}`;
  if (!isOlder(node, NODE_MAJOR_WANTED)) return undefined;
  if (platform === "linux" && ["x64", "arm64"].includes(arch) && hasGlibc()) {
    return isOlder(node, NODE_OLDEST) ? tooOld(node, NODE_OLDEST) : undefined;
  }
  return (
    `Node.js ${node} is too old, and the bundled one needs Linux with glibc on x64 or arm64: ` +
    `install ${NODE_MAJOR_WANTED} or newer; ${clientOnly}`
  );
}

/** Returns why the machine cannot build the client, or undefined. `packages` is the lock file's. */
export function clientUnsupportedReason({ platform, arch, node }, packages) {
  // The releases in between lack `process.getBuiltinModule`.
  const [first, next] = packages[""].engines.node.match(/[\d.]+/g);
  const oldest = Number.parseInt(node, 10) > Number.parseInt(first, 10) ? next : first;
  if (isOlder(node, oldest)) return tooOld(node, oldest);
  const hasBinary = (tool) =>
    Object.keys(packages[`node_modules/${tool}`].optionalDependencies)
      .map((name) => packages[`node_modules/${name}`])
      .some((binary) => binary?.os?.includes(platform) && binary.cpu?.includes(arch));
  const missing = COMPILERS.find((tool) => !hasBinary(tool));
  if (missing === undefined) return undefined;
  return (
    `the build needs ${missing}, which has no binary for ${platform}-${arch}: ` +
    "build the package on Linux, macOS or Windows on x64 or arm64, and copy it here"
  );
}

/**
 * `npm run package:client`: writes holdfast-client-VERSION.tgz into the checkout. It works in a
 * copy of the sources with only the compilers installed, and leaves node_modules/ and dist/ alone.
 *
 * This must work on Windows: no shell syntax, no node_modules/.bin and no symbolic links.
 */
import { copyFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { CLIENT_TOOLS, clientUnsupportedReason, THIS_MACHINE } from "./requirements.mjs";
import { compile, fail, filesBelow, NPM_CI, npm, ROOT, say, writeClient } from "./setup.mjs";

const COPY = `.cache/client-${process.pid}`;
const copy = join(ROOT, COPY);
const readJson = (name) => JSON.parse(readFileSync(join(ROOT, name), "utf8"));
const writeJson = (name, value) => writeFileSync(join(copy, name), JSON.stringify(value));

function copySources() {
  const paths = [...filesBelow("src"), ...filesBelow("tools/build")];
  paths.push("tools/package/client-readme.md", "LICENSE", "tsconfig.json", "tsconfig.build.json");
  for (const path of paths) {
    mkdirSync(dirname(join(copy, path)), { recursive: true });
    copyFileSync(join(ROOT, path), join(copy, path));
  }
}

/** `npm ci` takes from the lock file only what package.json leads to. */
function installTools(manifest, lock) {
  const tools = CLIENT_TOOLS.map((name) => [name, manifest.devDependencies[name]]);
  const devDependencies = Object.fromEntries(tools);
  writeJson("package.json", { ...manifest, dependencies: {}, devDependencies });
  writeJson("package-lock.json", lock);
  say(`installing ${CLIENT_TOOLS.join(", ")} ...`);
  npm([...NPM_CI, "--ignore-scripts", "--prefer-offline"], copy);
}

function buildClient() {
  writeJson("tsconfig.client.json", {
    extends: "./tsconfig.build.json",
    include: ["src/clients/client/index.ts"],
    // A check would need the types of the server's packages. The ordinary build checks these files.
    compilerOptions: { noCheck: true },
  });
  const directory = join(copy, "dist");
  return compile("tsconfig.client.json", directory, copy) && writeClient(directory, copy);
}

/** Windows cannot delete esbuild's binary until its process has ended. */
function removeCopy() {
  try {
    rmSync(copy, { recursive: true, force: true, maxRetries: 10 });
  } catch (error) {
    say(`cannot remove ${copy} (${error.code}); it is no longer needed, so you can delete it`);
  }
}

const manifest = readJson("package.json");
const lock = readJson("package-lock.json");
const refusal = clientUnsupportedReason(THIS_MACHINE, lock.packages);
if (refusal !== undefined) fail(refusal);

process.on("exit", removeCopy);
copySources();
installTools(manifest, lock);
if (!buildClient()) fail("the build failed; see the compiler's output above");
npm(["pack", `./${COPY}/dist/client`, "--loglevel=error"]);
say(`wrote ${join(ROOT, `holdfast-client-${manifest.version}.tgz`)}`);

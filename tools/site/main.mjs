/**
 * `npm run docs [-- --check] [-- --serve]`: installs the packages of this directory, builds the
 * client's declarations, and then builds the site.
 *
 * package.json overrides Vite's esbuild, which does not know the target of our tsconfig.json.
 */
import { join } from "node:path";
import {
  bin,
  fail,
  NPM_CI,
  npm,
  packagesMissing,
  ROOT,
  runInForeground,
  say,
  setUp,
} from "../build/setup.mjs";

const HERE = join(ROOT, "tools", "site");
const flags = process.argv.slice(2);

async function run(program, ...args) {
  const code = await runInForeground(program, args);
  if (code !== 0) process.exit(code);
}

if (flags.some((flag) => flag !== "--check" && flag !== "--serve")) {
  fail("usage: npm run docs -- [--check] [--serve]", 2);
}
if (!setUp()) process.exit(1);
if (packagesMissing(HERE).length > 0) {
  say("installing the packages of tools/site ...");
  npm([...NPM_CI, "--ignore-scripts"], HERE);
}
// A large young generation saves the bundler time in garbage collection.
await run(process.execPath, "--min-semi-space-size=64", join(HERE, "build.ts"));
if (flags.includes("--check")) {
  await run(bin("tsc"), "-p", HERE);
  await run(process.execPath, join(HERE, "browser-check.ts"));
}
if (flags.includes("--serve")) await run(process.execPath, join(HERE, "serve.ts"));
else say("to view the site, run: npm run docs -- --serve");

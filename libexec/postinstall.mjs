/**
 * Compiles the installed command for this Node.js. Without that it works too, but starts more
 * slowly, so a failure does not fail the installation. A checkout is compiled when it is built.
 */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";

const script = fileURLToPath(new URL("../dist/program/compile.js", import.meta.url));
if (
  existsSync(script) &&
  spawnSync(process.execPath, [script], { stdio: "inherit" }).status !== 0
) {
  process.stderr.write("holdfast: could not compile the command; it will start more slowly\n");
}

/** `node tools/run/run.mjs FILE [arguments]`: sets up missing packages and runs a program. */
import { ROOT, runInForeground, setUpPackages } from "../build/setup.mjs";

/** Most simulator objects are short-lived, so a large young generation halves the GC cost. */
const FLAGS = ["--max-semi-space-size=64"];

process.chdir(ROOT);
setUpPackages();
const args = [...FLAGS, ...process.argv.slice(2)];
process.exitCode = await runInForeground(process.execPath, args, process.env);

/** `npm run sim -- --seed N --runs K --minutes M ...`: runs the seeded cluster simulator. */
import { ROOT, runInForeground, setUpPackages } from "../build/setup.mjs";

/** Most simulator objects are short-lived, so a large young generation halves the GC cost. */
const FLAGS = ["--max-semi-space-size=64"];

process.chdir(ROOT);
setUpPackages();
const args = [...FLAGS, "test/simulated/sim/main.ts", ...process.argv.slice(2)];
process.exitCode = await runInForeground(process.execPath, args, process.env);

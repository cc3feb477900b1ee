/** `npm run bench [-- flags]`: sets up what is missing, builds, and runs bench/main.ts. */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { ROOT, runInForeground, setUp } from "../build/setup.mjs";

if (!setUp()) process.exit(1);
spawnSync(process.execPath, [join(ROOT, "test", "etcd", "build.ts"), "--if-possible"], {
  stdio: "inherit",
});
process.exitCode = await runInForeground(process.execPath, [
  join(ROOT, "bench", "main.ts"),
  ...process.argv.slice(2),
]);

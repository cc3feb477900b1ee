/** `npm test`: sets up the packages, and then runs main.ts, which needs them and Node.js 26. */
import { ROOT, setUpPackages } from "../build/setup.mjs";

process.chdir(ROOT);
setUpPackages();
await import("./main.ts");

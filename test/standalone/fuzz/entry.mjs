/** What Jazzer.js loads. It takes only JavaScript files. */
import { loadTarget } from "./target.ts";

export const { fuzz } = await loadTarget(process.env.FUZZ_TARGET);

export { runGuard } from "./program.ts";

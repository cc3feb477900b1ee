export { runCtl } from "./run.ts";

export { runPki } from "./program.ts";

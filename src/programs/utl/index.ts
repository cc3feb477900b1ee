export { loadUtlCommand, runUtl } from "./registry.ts";

export { runUtl } from "./registry.ts";

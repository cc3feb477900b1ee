export { openLessor } from "./lessor.ts";
export type * from "./types.ts";

export * from "./audit-fields.ts";
export type * from "./types.ts";

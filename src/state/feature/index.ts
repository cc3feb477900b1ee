export * from "./audit-fields.ts";

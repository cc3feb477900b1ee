export * from "./peers.ts";

/** The audit log: a JSON line for each change and each denial (docs/operating/overload.md). */
export { Audit } from "./audit.ts";

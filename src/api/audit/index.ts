/** The audit log: a JSON line for each change and each denial (docs/operating/access.md). */
export { Audit, type AuditedMember } from "./audit.ts";

/** The audit log: a JSON line for each change and each denial (docs/operating/audit-log.md). */
export { Audit, type AuditedMember } from "./audit.ts";

/** What hosts report about their health, and what follows for the cluster. Pure. */
export { type Assessment, assess } from "./assess.ts";
export { type Incident, incidentLines, incidentsOf } from "./incidents.ts";
export { type MemberRow, nameOf } from "./member-row.ts";
export * from "./cluster-report.ts";

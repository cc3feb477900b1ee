/** The format of health reports, and the assessment of the cluster from those reports. Pure. */
export { type Assessment, assess } from "./assess.ts";
export { type Incident, incidentLines, incidentsOf } from "./incidents.ts";
export { type MemberRow, nameOf } from "./member-row.ts";
export * from "./cluster-report.ts";

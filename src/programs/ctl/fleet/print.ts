/** The fleet's status as text. */
import { incidentLines, incidentsOf } from "#assessment";
import { mapStrings, plural, printable } from "#base";
import type { FleetStatus, HostStatus } from "#fleet";
import { columns } from "#cli";
import { fatalZones, quorumSize } from "#quorum";
import type { Finding } from "#runbook";
import { zoneTable } from "../zone-table.ts";

export const HEADER = ["HOST", "ZONE", "ROLE", "HEALTH", "VERSION", "LAG", "MEMBER", "PEER URLS"];
const EVENTS_SHOWN = 10;

export function hostRow(host: HostStatus): string[] {
  const { name, zone, role, health, version, lagSeconds, memberId, peerUrls, isDrained } = host;
  const lag = lagSeconds === undefined ? host.lag : `${lagSeconds}s`;
  const drained = memberId === undefined ? "drained" : `${role} (draining)`;
  const cells = [name, zone, isDrained ? drained : role, health, version, lag, memberId, peerUrls];
  return cells.map((cell) => String(cell ?? "") || "-");
}

export function planLine({ plan }: FleetStatus): string {
  const label = { converged: "Converged", acting: "Next", blocked: `Blocked (${plan.rule})` };
  return `${printable(`${label[plan.state]}: ${plan.text}`)}\n`;
}

export function statusText(received: FleetStatus): string {
  const status = mapStrings(received, printable);
  const { hosts, size, voters, healthyVoters, standbys, failureTolerance, restart } = status;
  const notes = hosts.flatMap(({ name, note, setAside }) => [
    ...(note === undefined || note === status.plan.text ? [] : [`${name}: ${note}\n`]),
    ...setAside.map((path) => `${name} keeps old data in ${path}\n`),
  ]);
  const lacksQuorum = status.leader === undefined && healthyVoters < quorumSize(voters);
  const summary =
    `Size ${size}: ${healthyVoters} of ${plural(voters, "voter")} healthy, ` +
    `${plural(standbys, "standby")}. ` +
    (lacksQuorum
      ? `No quorum: it takes ${plural(quorumSize(voters), "voter")}.\n`
      : `The cluster can tolerate ${plural(failureTolerance, "failure")}.\n`);
  const { voterZones = [] } = status;
  const zones = lacksQuorum ? [] : (status.zones ?? []);
  const needed = (zones.length > 1 ? fatalZones(zones) : []).map(
    (zone) => `Warning: the cluster would not survive the loss of zone ${zone}.\n`,
  );
  return [
    columns([HEADER, ...hosts.map(hostRow)]),
    "\n",
    ...zoneTable(zones, voters).map((line) => `${line}\n`),
    voters === 0 ? "" : summary,
    voterZones.length === 0 ? "" : `Voter zones: ${voterZones.join(", ")}.\n`,
    ...needed,
    planLine(status),
    restart?.state === "stopped" ? `The last restart stopped: ${restart.reason}\n` : "",
    ...notes,
  ].join("");
}

/**
 * Formats the findings of `holdfast health`. "fleet-blocked" is left out, because the plan in the
 * fleet status already says the same.
 */
export function findingsText(findings: readonly Finding[] | undefined): string {
  if (findings === undefined) return "The hosts' health was not read; run `holdfast health`.\n";
  const others = incidentsOf(findings).filter(({ cause }) => cause.state !== "fleet-blocked");
  return others
    .flatMap(incidentLines)
    .map((line) => `${line}\n`)
    .join("");
}

export function planText(status: FleetStatus): string {
  const events = mapStrings(status.events.slice(-EVENTS_SHOWN), printable).map(
    ({ at, text }) => `  ${at}  ${text}\n`,
  );
  return planLine(status) + (events.length === 0 ? "" : `\nRecent decisions:\n${events.join("")}`);
}

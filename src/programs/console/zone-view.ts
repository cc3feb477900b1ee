/**
 * Groups the hosts by zone for the console's cluster page. For each host, it also lists the peers
 * that the host cannot reach and, if the cluster has forked, the host's timeline.
 */
import { stringsOf } from "#base";
import type { Assessment } from "#verdict";
import type { FleetView, ZoneView } from "./api.ts";

export function zonesOf(assessment: Assessment, fleet: FleetView | undefined): ZoneView[] {
  const { rows, standbys, drained = [], brokenLinks } = assessment;
  const sides = sidesOf(assessment);
  const zoneOf = (name: string) => fleet?.hosts.find((host) => host.name === name)?.zone;
  const listed = [
    ...rows.map(({ name, zone, role, hostState = "unreachable" }) => ({
      name,
      zone,
      role: role === "silent" ? hostState : role,
    })),
    ...standbys.map(({ name, zone, responds }) => ({
      name,
      zone,
      role: responds ? "standby" : "unreachable",
    })),
    ...drained.map((name) => ({ name, zone: undefined, role: "drained" })),
  ];
  const unlisted = sides
    .flat()
    .filter((name) => !listed.some((host) => host.name === name))
    .map((name) => ({ name, zone: undefined, role: "no member" }));
  const byName = (a: { name: string }, b: { name: string }) => a.name.localeCompare(b.name);
  const byZone = Map.groupBy(
    [...listed, ...unlisted].sort(byName),
    ({ name, zone }) => zone || zoneOf(name) || "",
  );
  return Array.from(byZone, ([zone, hosts]) => ({
    name: zone,
    hosts: hosts.map(({ name, role }) => ({
      name,
      role,
      isStalled: rows.some((row) => row.name === name && row.isStalled === true),
      cutFrom: brokenLinks.flatMap(([a, b]) => (a === name ? b : b === name ? a : [])).sort(),
      history: sides.findIndex((side) => side.includes(name)) + 1 || undefined,
    })),
  })).sort(byName);
}

/**
 * If the cluster has split into two timelines or incarnations, returns the host names on each side.
 * Otherwise returns two empty lists.
 */
function sidesOf({ findings }: Assessment): string[][] {
  const { ours, theirs } =
    findings.find(({ causedBy, parameters }) => causedBy === undefined && parameters?.["theirs"])
      ?.parameters ?? {};
  return ([ours, theirs] as ({ hosts?: unknown; members?: unknown } | undefined)[])
    .map((side) => stringsOf(side?.hosts ?? side?.members).sort())
    .sort((a, b) => a.join().localeCompare(b.join()));
}

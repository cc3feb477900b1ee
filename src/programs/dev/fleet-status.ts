/** Reads the fleet status from the agents that `holdfast dev --hosts` has started. */
import type { FleetStatus } from "#fleet";

const ANSWER_MS_MAX = 800;

/** The fleet status from the first port whose agent knows a leader; undefined if none does. */
export async function askFleet(ports: readonly number[]): Promise<FleetStatus | undefined> {
  const ask = async (port: number): Promise<FleetStatus> => {
    const signal = AbortSignal.timeout(ANSWER_MS_MAX);
    const page = await fetch(`http://127.0.0.1:${port}/fleet/status`, { signal });
    return (await page.json()) as FleetStatus;
  };
  const answers = await Promise.allSettled(ports.map(ask));
  const statuses = answers.flatMap((answer) => (answer.status === "fulfilled" ? answer.value : []));
  const led = statuses.find(({ leader }) => leader !== undefined);
  // Collect replica lag from every response: if a replica is cut off, only the agents at its own
  // site know its lag.
  const lagging = statuses.flatMap(({ hosts }) => hosts).filter((one) => "lagSeconds" in one);
  const hosts = led?.hosts.map((host) => ({
    ...lagging.find(({ id }) => id === host.id),
    ...host,
  }));
  return led && hosts && { ...led, hosts };
}

/** Whether the fleet has converged, or has no standby left with which to add a voter. */
export function isSettled(fleet: FleetStatus | undefined): boolean {
  return fleet?.plan.state === "converged" || fleet?.plan.rule === "no-standby";
}

/** The texts of the fleet events that are new since `before`. Empty on the first poll. */
export function newDecisions(before: FleetStatus | undefined, now: FleetStatus): string[] {
  const known = new Set((before ?? now).events.map(({ at, text }) => at + text));
  return now.events.filter(({ at, text }) => !known.has(at + text)).map(({ text }) => text);
}

/**
 * Masks confidential host IDs in the fleet's status, which the client and metrics URLs serve
 * without credentials. A host may use its machine ID as its host ID, and machine IDs are
 * confidential. Pure.
 */
import type { FleetCommand } from "./plan/commands.ts";
import type { HostRun } from "./record.ts";
import type { FleetStatus } from "./status.ts";

/** Maps a host ID to a form that is safe to show. Most IDs are returned unchanged. */
export type PublicId = (id: string) => string;

export function publicStatus(status: FleetStatus, publicId: PublicId): FleetStatus {
  const { hosts, restart, events } = status;
  const run = (one: HostRun): HostRun => ({ ...one, host: publicId(one.host) });
  return {
    ...status,
    hosts: hosts.map((host) => ({ ...host, id: publicId(host.id) })),
    restart: restart && {
      ...restart,
      pending: restart.pending.map(run),
      current: restart.current && run(restart.current),
    },
    // Mask IDs in event texts too: an event uses a host's ID if its name is no longer known.
    events: events.map(({ at, text }) => ({ at, text: text.replaceAll(/\S+/g, publicId) })),
  };
}

/** Translates a masked host ID in `command`, as shown by `publicStatus`, to the real ID. */
export function withRealId(
  command: FleetCommand,
  { hosts }: FleetStatus,
  publicId: PublicId,
): FleetCommand {
  if (command.kind !== "drain") return command;
  const host = hosts.find(({ id }) => publicId(id) === command.host);
  return host === undefined ? command : { ...command, host: host.id };
}

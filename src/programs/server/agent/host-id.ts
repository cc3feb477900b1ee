/**
 * Chooses the id by which the fleet knows this host. It is --host-id if that is set, else a hash of
 * /etc/machine-id, else the host name.
 */
import { createHmac } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { hostname } from "node:os";
import type { AgentSettings } from "#fleet";

/** An input of the machine ID's hash. Changing it would change every default host id. */
const APPLICATION = "holdfast fleet host id";
const MACHINE_ID = /^[\da-f]{32}$/i;

export type HostIdentity = Pick<AgentSettings, "hostId" | "usesMachineId">;

export interface HostIdSources {
  readonly flag: string;
  /**
   * Whether the data directory is from a release whose default host id was the unhashed machine ID.
   */
  readonly usedMachineId: boolean;
  readonly machineId: string;
}

export function hostIdentityOf({ flag, usedMachineId, machineId }: HostIdSources): HostIdentity {
  if (flag !== "") return { hostId: flag, usesMachineId: false };
  // Keep the unhashed machine ID as the host id. The fleet record refers to hosts by id, for
  // example to mark them as drained.
  if (usedMachineId && machineId !== "") return { hostId: machineId, usesMachineId: true };
  // OS images ship /etc/machine-id empty, or with the word "uninitialized".
  const hostId = MACHINE_ID.test(machineId) ? publicHostId(machineId) : hostname();
  return { hostId, usesMachineId: false };
}

/**
 * Replaces a machine ID with a keyed hash of it, because machine-id(5) says that the ID is
 * confidential. Any other id is returned unchanged. That includes an id that is already hashed,
 * since the hash is shorter than a machine ID.
 */
export function publicHostId(id: string): string {
  if (!MACHINE_ID.test(id)) return id;
  return createHmac("sha256", id).update(APPLICATION).digest("hex").slice(0, 24);
}

/** The contents of /etc/machine-id; empty if the file does not exist. */
export function readMachineId(): string {
  const path = "/etc/machine-id";
  return existsSync(path) ? readFileSync(path, "latin1").trim() : "";
}

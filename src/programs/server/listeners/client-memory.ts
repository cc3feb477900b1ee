/** Memory budgets for client connections and calls, and the finding for a refused client. */
import { getHeapStatistics } from "node:v8";
import { withinBudget } from "#base";
import { type ConnectionAdmission, systemClock } from "#host";
import type { Logger } from "#io";
import { diagnose, type Finding } from "#runbook";
import { ClientMemory } from "#scheduler";
import type { ServerConfig } from "../config/config.ts";

/** The memory that an idle connection uses, measured as the growth of the process. */
const CONNECTION_BYTES = { plain: 20 * 1024, tls: 64 * 1024 };

export interface ClientMemories {
  /** Watches, streams and waiting calls. */
  readonly calls: ClientMemory;
  /** A separate budget, so that a host which leaks watches can still connect. */
  readonly connections: ClientMemory;
}

export function clientMemoriesOf({ memory }: ServerConfig, logger: Logger): ClientMemories {
  const open = (what: string, budgetBytes: number): ClientMemory =>
    new ClientMemory({ what, budgetBytes, clock: systemClock, logger });
  // Even without a memory limit, the process ends when its heap is full.
  const heapShareBytes = getHeapStatistics().heap_size_limit / 4;
  return {
    calls: open("watches and streams", withinBudget(heapShareBytes, memory?.clients)),
    connections: open("connections", memory?.clients ?? Number.POSITIVE_INFINITY),
  };
}

/** Before its handshake, a connection's client is known only by its host. */
export function admissionOf({ connections }: ClientMemories, isTls: boolean): ConnectionAdmission {
  const bytes = isTls ? CONNECTION_BYTES.tls : CONNECTION_BYTES.plain;
  return ({ remoteAddress: host = "unix socket", remotePort }) =>
    connections.open({ identity: host, peer: { address: `${host}:${remotePort ?? 0}` } }, bytes)
      ?.close;
}

/** Only root learns the client's name. */
export function clientMemoryFindings(
  name: string,
  { calls, connections }: ClientMemories,
  isRoot: boolean,
): Finding[] {
  return [calls, connections].flatMap(({ what, recentlyRefused: client }) =>
    client === undefined
      ? []
      : diagnose("client-memory-used-up", { name, what, ...(isRoot && { client }) }),
  );
}

/**
 * Sets up the memory budgets for client connections and calls, and reports clients that were
 * refused for exceeding them.
 */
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
  /** The budget for watches, streams and waiting calls. */
  readonly calls: ClientMemory;
  /** The budget for connections. It is separate, so a host that leaks watches can still connect. */
  readonly connections: ClientMemory;
}

export function clientMemoriesOf({ memory }: ServerConfig, logger: Logger): ClientMemories {
  const open = (what: string, budgetBytes: number): ClientMemory =>
    new ClientMemory({ what, budgetBytes, clock: systemClock, logger });
  // Cap the budget at a share of the heap even without a memory limit, since a full heap is fatal.
  const heapShareBytes = getHeapStatistics().heap_size_limit / 4;
  return {
    calls: open("watches and streams", withinBudget(heapShareBytes, memory?.clients)),
    connections: open("connections", memory?.clients ?? Number.POSITIVE_INFINITY),
  };
}

/**
 * Returns a function that charges each new connection to the memory budget of its remote host.
 * Nothing else identifies a client before the handshake.
 */
export function admissionOf({ connections }: ClientMemories, isTls: boolean): ConnectionAdmission {
  const bytes = isTls ? CONNECTION_BYTES.tls : CONNECTION_BYTES.plain;
  return ({ remoteAddress: host = "unix socket", remotePort }) =>
    connections.open({ identity: host, peer: { address: `${host}:${remotePort ?? 0}` } }, bytes)
      ?.close;
}

/** Reports a client refused for using too much memory. Its name is shown only to the root user. */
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

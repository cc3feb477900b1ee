/** Starts the web console inside the `holdfast dev` process. */
import { connect } from "#client";
import { type RunningConsole, startConsole } from "#console";
import type { DevPlan } from "./plan.ts";

const DEFAULT_BASE_PORT = 2379;
const CONSOLE_PORT = 2390;

/**
 * Starts the web console. If the cluster uses the default ports, the console tries CONSOLE_PORT.
 * Otherwise the console listens on any free port.
 */
export async function startDevConsole({
  basePort,
  members,
  endpoints,
}: DevPlan): Promise<RunningConsole> {
  const startOn = (port: number) =>
    startConsole({
      host: "127.0.0.1",
      port,
      allowsWrites: true,
      auth: { mode: "none" },
      connect: () =>
        Promise.resolve(connect({ endpoints: endpoints.split(","), timeoutMs: 5_000 })),
    });
  const isLeftFree = members.every(({ listenPeerPort }) => listenPeerPort < CONSOLE_PORT);
  if (basePort !== DEFAULT_BASE_PORT || !isLeftFree) return startOn(0);
  return await startOn(CONSOLE_PORT).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "EADDRINUSE") throw error;
    return startOn(0);
  });
}

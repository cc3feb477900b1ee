/** Spares a test the wait for a server's checks and windows of up to a minute. */
import type { Server } from "./process.ts";

const PRELOAD = `const now = performance.now.bind(performance); let aheadMs = 0;
  performance.now = () => now() + aheadMs;
  process.on("SIGUSR2", () => { aheadMs += 61_000; });`;

/** The environment of a server whose monotonic clock can jump. */
export const TIME_JUMP_ENV = {
  NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(PRELOAD)}`,
};

export function skipMinute(server: Server | undefined): void {
  server?.signal("SIGUSR2");
}

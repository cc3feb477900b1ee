/**
 * Watches that trigger a guard's next read as soon as a key changes. They only reduce latency:
 * safety never depends on them.
 */
import type { Timer } from "#io";
import { registryKeys } from "./registry.ts";
import type { WatchOptions } from "../watch.ts";
import { type GuardSession, isCoordinationKey } from "./session.ts";
import type { GuardRuntime, MonitorOptions } from "./types.ts";

const REWATCH_MS = 2_000;

export interface ChangeEvents {
  changed(): void;
  failed(error: unknown): void;
}

/** Watches the keys that affect a guard, and returns a function that cancels the watches. */
export function watchForChanges(
  { client, timers }: GuardRuntime,
  options: MonitorOptions,
  session: GuardSession,
  events: ChangeEvents,
): () => void {
  const abort = new AbortController();
  const { signal } = abort;
  const retries = new Map<string, Timer>();
  const endpoint = options.method === "heartbeat" ? client.endpoints[0] : undefined;

  const follow = (key: string, more: WatchOptions, matters?: (key: string) => boolean): void => {
    const run = async (): Promise<void> => {
      const watch = client.watch(key, { ...more, endpoint, signal });
      await watch.created;
      events.changed();
      for await (const batch of watch) {
        if (batch.events.some(({ kv }) => matters?.(kv.key.toString()) ?? true)) events.changed();
      }
    };
    run().catch((error: unknown) => {
      if (signal.aborted) return;
      const retry = timers.after(REWATCH_MS, () => follow(key, more, matters));
      retries.set(key, retry);
      events.failed(error);
    });
  };

  follow(options.key, { prefix: options.isPrefix }, (key) => !isCoordinationKey(options, key));
  follow(registryKeys(options.registryPrefix).barrier, {});
  follow(session.registrationKey, { filters: ["noPut"] });
  if (options.lock !== undefined) follow(`${options.lock}/`, { prefix: true, filters: ["noPut"] });
  return () => {
    abort.abort();
    for (const retry of retries.values()) retry.cancel();
  };
}

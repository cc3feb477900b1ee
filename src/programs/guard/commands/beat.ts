import { randomUUID } from "node:crypto";
import { hostname } from "node:os";
import { type Command, durationFlag } from "#cli";
import { writeHeartbeats } from "../heartbeat-writer.ts";
import { loggerOf, registryPrefixOf, SHARED_FLAGS, usageError, withRuntime } from "./shared.ts";

const PERIOD_MS_MIN = 10;

export const beat: Command = {
  usage: "[options]",
  description: [
    "Writes the heartbeat that guards with --method heartbeat need. Run one in each datacenter:",
    "one writes, and another takes over after two periods without a beat.",
  ].join("\n"),
  examples: [{ line: "holdfast guard beat --period 1s", says: "suits --max-stale 10s" }],
  flags: [
    durationFlag("period", "1s", "time between beats; at most a fifth of any guard's --max-stale"),
    ...SHARED_FLAGS,
  ],
  arity: [0, 0],
  run: async ({ io }, _args, flags) => {
    const periodMs = flags.durationMs("period");
    if (periodMs < PERIOD_MS_MIN) throw usageError(`--period must be at least ${PERIOD_MS_MIN}ms`);
    const options = {
      registryPrefix: registryPrefixOf(flags),
      periodMs,
      // The random suffix keeps names unique: containers can share host names and process IDs.
      name: `${hostname()}/${process.pid}/${randomUUID().slice(0, 4)}`,
      newChainId: () => randomUUID(),
      log: loggerOf(io),
    };
    const abort = new AbortController();
    const stopListening = io.onInterrupt(() => abort.abort());
    await withRuntime(flags, io, (runtime) =>
      writeHeartbeats(runtime, options, abort.signal),
    ).finally(stopListening);
  },
};

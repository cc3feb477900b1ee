/** Writes log lines to stderr in the JSON format of etcd's logger. */
import { systemClock } from "#host";
import type { CliOutput } from "#cli";

export type LogLine = (msg: string, fields: Record<string, unknown>) => void;

export function lineWriter(io: CliOutput, level: "info" | "warn" = "info"): LogLine {
  return (msg, fields) => {
    const ts = new Date(systemClock.wallMs()).toISOString();
    io.stderr(`${JSON.stringify({ level, ts, msg, ...fields })}\n`);
  };
}

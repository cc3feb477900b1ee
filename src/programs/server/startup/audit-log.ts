/** Opens the output of --audit-log. The audit module is loaded only if that flag is set. */
import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { text } from "node:stream/consumers";
import type { Audit, AuditedMember } from "#audit";
import { errorText } from "#base";
import { LineWriter, LogFile, systemClock, systemTimers } from "#host";
import type { Logger } from "#io";
import type { RaftMember } from "#member";
import type { AuditSettings } from "../config/audit-config.ts";
import type { ServerConfig } from "../config/config.ts";
import { ConfigError } from "../config/config-error.ts";

/** The longest line, of a request of 1.5 MiB that is all keys, takes a fifth of this. */
const BUFFER_BYTES_MAX = 16 * 1024 * 1024;
const WRITING = { batchMs: 10, retryMs: 500 };
const STDOUT = 1;

export interface AuditOutput {
  /** Starts recording. Call it in the event-loop iteration in which the member was opened. */
  attach(member: AuditedMember & Pick<RaftMember, "observeChanges">): Audit;
  /** Closes an output that was not attached. */
  abandon(): Promise<void>;
}

/** Undefined if the audit log is off. Throws ConfigError if the file cannot be opened. */
export async function openAuditOutput(
  { audit: settings }: ServerConfig,
  parent: Logger,
): Promise<AuditOutput | undefined> {
  if (settings === undefined) return undefined;
  const { Audit } = await import("#audit");
  const logger = parent.child("audit");
  const { target, isMidLine } = await openTarget(settings, logger);
  const sink = new LineWriter(target, BUFFER_BYTES_MAX, WRITING);
  return {
    attach: (member) => {
      if (isMidLine) sink.write("\n");
      const audit = new Audit(member, { sink, clock: systemClock, timers: systemTimers, logger });
      member.observeChanges(audit.changes);
      return audit;
    },
    abandon: async () => void (await sink.close(0)),
  };
}

/** Lets an agent fail at its start, and not only when its standby host is needed as a member. */
export async function checkAuditOutput(config: ServerConfig, logger: Logger): Promise<void> {
  await (await openAuditOutput(config, logger))?.abandon();
}

/** A power loss can leave half a line, which would spoil the line that is appended to it. */
async function endsMidLine(path: string, logger: Logger): Promise<boolean> {
  try {
    const stats = await stat(path);
    if (!stats.isFile() || stats.size === 0) return false;
    const last = stats.size - 1;
    return (await text(createReadStream(path, { start: last, end: last }))) !== "\n";
  } catch (error) {
    logger.warn("cannot check that the audit log ends with a whole line", {
      error: errorText(error),
    });
    return false;
  }
}

async function openTarget(
  { path, rotation }: AuditSettings,
  logger: Logger,
): Promise<{ target: number | LogFile; isMidLine: boolean }> {
  if (path === undefined) return { target: STDOUT, isMidLine: false };
  const target = new LogFile(path, rotation, ({ message }) =>
    logger.error("cannot rotate the audit log", { error: message }),
  );
  const isOpen = await target.open().catch((error: unknown) => {
    throw new ConfigError(
      `--audit-log: cannot open ${path}: ${errorText(error)}; choose a directory that this user ` +
        "can write, such as /var/log/holdfast under systemd, or - for stdout",
    );
  });
  if (isOpen) return { target, isMidLine: await endsMidLine(path, logger) };
  logger.error(
    "the file system of --audit-log does not respond; starting anyway, and keeping audit lines in memory until it does",
    { path },
  );
  return { target, isMidLine: false };
}

/** Opens the output that --audit-log specifies, and attaches the audit log to the member. */
import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { text } from "node:stream/consumers";
import type { Audit, AuditedMember } from "#audit";
import { codeOf, errorText } from "#base";
import { LineWriter, LogFile, systemClock, systemTimers } from "#host";
import type { Logger } from "#io";
import type { RaftMember } from "#member";
import { diagnose, failing, type Finding } from "#runbook";
import type { AuditSettings } from "../config/audit-config.ts";
import { ConfigError } from "../config/config-error.ts";
import type { Feature, Prepared } from "../parts/feature.ts";
import type { Starting } from "../parts/needs.ts";

/**
 * The audit log's buffer size: five times the longest possible line, which is that of a 1.5 MiB
 * request made up of keys.
 */
const BUFFER_BYTES_MAX = 16 * 1024 * 1024;
const WRITING = { batchMs: 10, retryMs: 500 };
const STDOUT = 1;
const PATH_CODES = ["ENOENT", "ENOTDIR", "EACCES", "EPERM", "EROFS"];

type Needs = { readonly member: AuditedMember & Pick<RaftMember, "observeChanges"> };

/** Opens the audit log, if it is enabled. Throws ConfigError if the file cannot be opened. */
export async function prepareAudit(
  starting: Pick<Starting, "config" | "logger">,
): Promise<Prepared<Needs, Audit> | undefined> {
  const settings = starting.config.audit;
  if (settings === undefined) return undefined;
  const { Audit } = await import("#audit");
  const logger = starting.logger.child("audit");
  const { target, isMidLine } = await openTarget(settings, logger);
  const sink = new LineWriter(target, BUFFER_BYTES_MAX, WRITING);
  const start = ({ member }: Needs): Feature<Audit> => {
    if (isMidLine) sink.write("\n");
    const audit = new Audit(member, { sink, clock: systemClock, timers: systemTimers, logger });
    member.observeChanges(audit.changes);
    return {
      service: audit,
      // Close last, because the member applies entries, which are audited, until it has closed.
      close: { stage: "last", run: () => audit.log.close() },
      findings: () => [
        ...writeFindings(member.name, audit.log.problem, sink.error),
        ...failing("audit-log-not-rotated", member.name, audit.log.rotationProblem),
      ],
      metrics: audit.log.metrics(),
    };
  };
  return { start, abandon: async () => void (await sink.close(0)) };
}

function writeFindings(name: string, cause: string | undefined, error: unknown): Finding[] {
  const isPathUnusable = PATH_CODES.includes(codeOf(error) ?? "");
  return cause ? [diagnose("audit-log-failing", { name, cause, isPathUnusable })] : [];
}

/**
 * Whether the file ends in a partial line, as it may after a power loss. The next line appended
 * would be joined to it.
 */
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
    "the file system of --audit-log does not respond; starting anyway, and keeping audit lines " +
      "in memory until it does",
    { path },
  );
  return { target, isMidLine: false };
}

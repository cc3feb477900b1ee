/** Computes the member's memory budgets from --memory-limit and the container's memory limit. */
import { parseSize } from "#base";
import { cgroupMemoryLimit } from "#host";
import { MEMORY_LIMIT_BYTES_MIN, type MemoryBudgets, memoryBudgetsOf } from "#member";
import { ConfigError } from "./config-error.ts";
import type { Flags } from "./flag-table.ts";

const MINIMUM = `${MEMORY_LIMIT_BYTES_MIN / 2 ** 20}MiB`;

/** The member's memory budgets, or undefined if there is no limit. Throws ConfigError. */
export function memoryOf(
  flags: Pick<Flags, "memory-limit" | "max-request-bytes">,
  warnings: string[],
  containerLimit: () => number | undefined = cgroupMemoryLimit,
): MemoryBudgets | undefined {
  const text = flags["memory-limit"] || "auto";
  if (text === "off") return undefined;
  const givenBytes = text === "auto" ? undefined : sizeOf(text);
  const containerBytes = containerLimit() ?? Number.POSITIVE_INFINITY;
  if (givenBytes !== undefined && givenBytes > containerBytes) {
    warnings.push(
      `--memory-limit ${text} exceeds the container's limit of ${containerBytes} bytes, ` +
        "which is used instead",
    );
  }
  if (containerBytes < MEMORY_LIMIT_BYTES_MIN) {
    warnings.push(
      `the container's memory limit of ${containerBytes} bytes is too low, so the member may ` +
        `refuse writes or be killed; raise it to at least ${MINIMUM}`,
    );
  }
  const bytes = Math.min(givenBytes ?? containerBytes, containerBytes);
  return Number.isFinite(bytes) ? memoryBudgetsOf(bytes, flags["max-request-bytes"]) : undefined;
}

function sizeOf(text: string): number {
  const bytes = parseSize(text);
  if (bytes === undefined) {
    throw new ConfigError(`--memory-limit "${text}" is not auto, off or a size such as 512MiB`);
  }
  if (bytes < MEMORY_LIMIT_BYTES_MIN) {
    throw new ConfigError(`--memory-limit must be at least ${MINIMUM}, not ${text}`);
  }
  return bytes;
}

/** Formats quotas and their usage. */
import { humanBytes, quote } from "#base";
import { columns, table } from "#cli";
import type { Printable } from "../context.ts";
import { headerFields, headerJson, type PrintStyle } from "../print/header.ts";
import { goJson, omitEmpty } from "../print/json.ts";
import type { QuotaRow, QuotasAnswer, Subject } from "./methods.ts";

const HEADER = ["KIND", "NAME", "BYTES", "KEYS", "REQUESTS/S", "MODE", "STATE"];

export function subjectText({ prefix, user }: Subject): string {
  return user === "" ? `prefix ${quote(prefix)}` : `user ${quote(user)}`;
}

const bytesText = (bytes: bigint): string => humanBytes(Number(bytes));

/** For example "300 MB / 1.0 GB (30%)", or only the usage if there is no limit. */
function usageText(used: bigint, limit: bigint, format: (count: bigint) => string): string {
  if (limit === 0n) return format(used);
  return `${format(used)} / ${format(limit)} (${(used * 100n) / limit}%)`;
}

export function stateOf(row: QuotaRow): "counting" | "ok" | "full" | "exceeded" {
  if (row.counting) return "counting";
  const margins = [
    [row.usedBytes, row.maxBytes],
    [row.usedKeys, row.maxKeys],
    [row.requestsPerSecond, row.maxRequestsPerSecond],
  ].flatMap(([used = 0n, limit = 0n]) => (limit === 0n ? [] : [limit - used]));
  if (margins.some((margin) => margin < 0n)) return "exceeded";
  return margins.includes(0n) ? "full" : "ok";
}

function cellsOf(row: QuotaRow, { isHex }: PrintStyle): string[] {
  const end = [row.warnOnly ? "warn-only" : "enforced", stateOf(row)];
  if (row.user !== "") {
    const rate = usageText(row.requestsPerSecond, row.maxRequestsPerSecond, String);
    return ["user", quote(row.user), "-", "-", rate, ...end];
  }
  const name = isHex ? row.prefix.toString("hex").replace(/../g, "\\x$&") : quote(row.prefix);
  const bytes = usageText(row.usedBytes, row.maxBytes, bytesText);
  return ["prefix", name, bytes, usageText(row.usedKeys, row.maxKeys, String), "-", ...end];
}

function fieldsOf(row: QuotaRow): string {
  const fields = {
    Prefix: quote(row.prefix),
    User: quote(row.user),
    MaxBytes: row.maxBytes,
    MaxKeys: row.maxKeys,
    MaxRequestsPerSecond: row.maxRequestsPerSecond,
    WarnOnly: row.warnOnly,
    UsedBytes: row.usedBytes,
    UsedKeys: row.usedKeys,
    Counting: row.counting,
    RequestsPerSecond: row.requestsPerSecond,
  };
  const lines = Object.entries(fields).map(([name, value]) => `"${name}" : ${value}\n`);
  return `${lines.join("")}\n`;
}

/** A quota as JSON, in the form that the JSON gateway uses for holdfastpb.QuotaStatus. */
function jsonOf(row: QuotaRow) {
  return omitEmpty({
    quota: omitEmpty({
      prefix: row.prefix,
      user: row.user,
      max_bytes: row.maxBytes,
      max_keys: row.maxKeys,
      max_requests_per_second: row.maxRequestsPerSecond,
      warn_only: row.warnOnly,
    }),
    used_bytes: row.usedBytes,
    used_keys: row.usedKeys,
    counting: row.counting,
    requests_per_second: row.requestsPerSecond,
  });
}

export function printQuotas({ header, bytes, quotas }: QuotasAnswer, style: PrintStyle): Printable {
  const rows = quotas.map((row) => cellsOf(row, style));
  return {
    simple: () => (rows.length === 0 ? "" : columns([HEADER, ...rows])),
    table: () => table(HEADER, rows),
    json: () => `${goJson({ header: headerJson(header), quotas: quotas.map(jsonOf) })}\n`,
    fields: () => headerFields(header, style.isHex, style.minor) + quotas.map(fieldsOf).join(""),
    protobuf: () => bytes,
  };
}

/** Formats the limits that were just set. For a prefix quota, includes the current usage. */
export function limitsText(row: QuotaRow): string {
  const limits =
    row.user === ""
      ? [
          usageText(row.usedBytes, row.maxBytes, bytesText),
          `keys ${usageText(row.usedKeys, row.maxKeys, String)}`,
        ]
      : [`${row.maxRequestsPerSecond} requests per second on each member`];
  return [...limits, ...(row.warnOnly ? ["warn-only"] : [])].join(", ");
}

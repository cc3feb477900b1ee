/**
 * Converts gRPC statuses to HTTP statuses and JSON error bodies. The format of the bodies changed
 * in etcd 3.6.
 */
import type { Code } from "#errors";

/** HTTP statuses, indexed by gRPC code. */
const HTTP_STATUSES: readonly (readonly [number, string])[] = [
  [200, "OK"],
  [499, "Client Closed Request"],
  [500, "Internal Server Error"],
  [400, "Bad Request"],
  [504, "Gateway Timeout"],
  [404, "Not Found"],
  [409, "Conflict"],
  [403, "Forbidden"],
  [429, "Too Many Requests"],
  [400, "Bad Request"],
  [409, "Conflict"],
  [400, "Bad Request"],
  [501, "Not Implemented"],
  [500, "Internal Server Error"],
  [503, "Service Unavailable"],
  [500, "Internal Server Error"],
  [401, "Unauthorized"],
];

export function httpStatusOf(code: Code): number {
  return HTTP_STATUSES[code]?.[0] ?? 500;
}

export interface ErrorFormat {
  readonly isStream: boolean;
  /** Whether to use the error format of etcd 3.5 and older. */
  readonly isLegacy: boolean;
}

export function errorJson(code: Code, message: string, format: ErrorFormat): string {
  if (!format.isStream) {
    return JSON.stringify(format.isLegacy ? { error: message, code, message } : { code, message });
  }
  const [status, text] = HTTP_STATUSES[code] ?? [];
  const error = format.isLegacy
    ? { grpc_code: code, http_code: status, message, http_status: text }
    : { code, message };
  return JSON.stringify({ error });
}

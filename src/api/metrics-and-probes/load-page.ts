/**
 * Serves GET /health/load: this member's load by client or by key prefix. The response is
 * sensitive, because it contains user names and key prefixes.
 */
import { type ClientLoad, RETAINED_SECONDS } from "#load";
import { type HttpResponse, plainResponse } from "#io";

export function loadPage(load: ClientLoad, query: URLSearchParams): HttpResponse {
  const by = query.get("by") ?? "client";
  if (by !== "client" && by !== "prefix") return plainResponse(400, "by: use client or prefix\n");
  const seconds = secondsOf(query.get("seconds") ?? "5");
  const ago = secondsOf(query.get("ago") ?? "0");
  if (!(seconds >= 1 && seconds + ago <= RETAINED_SECONDS)) {
    const rule = `use whole numbers, with seconds at least 1 and a sum up to ${RETAINED_SECONDS}`;
    return plainResponse(400, `seconds and ago: ${rule}\n`);
  }
  const body = JSON.stringify(load.report(by, seconds, ago));
  return { status: 200, headers: { "content-type": "application/json" }, body };
}

function secondsOf(text: string): number {
  return /^\d+$/.test(text) ? Number(text) : Number.NaN;
}

import type { HttpRequest } from "#io";

/** A GET request without a query or a body, unless the test says otherwise. */
export function httpRequest(
  given: Pick<HttpRequest, "path" | "peer"> & Partial<HttpRequest>,
): HttpRequest {
  const empty = { query: new URLSearchParams(), headers: {}, body: Buffer.alloc(0) };
  return { method: "GET", target: given.path, isWebSocket: false, onGone() {}, ...empty, ...given };
}

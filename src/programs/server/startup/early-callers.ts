/**
 * Records which members dial this one while it starts. Their cluster lists this address, so a
 * member with an empty data directory can find that cluster even if its flags name none of them.
 */
import { callerOf } from "#peer";
import type { PeerPorts } from "../listeners/peer-ports.ts";

/** Further callers are not recorded. */
const CALLERS_MAX = 32;

/** Records callers until the next `ports.open`. Returns a function that lists their peer URLs. */
export function recordEarlyCallers(ports: Pick<PeerPorts, "open">): () => readonly string[] {
  const callers = new Set<string>();
  ports.open((request, response) => {
    const [url] = callerOf(request.headers)?.peerUrls ?? [];
    if (url !== undefined && callers.size < CALLERS_MAX) callers.add(url);
    response.send(503, { "content-type": "text/plain" }, "503 the member is starting\n");
  });
  return () => [...callers];
}

/**
 * Records the peers that connect to this member while it starts. Such a peer belongs to a cluster
 * that has this address in its member list. A member with an empty data directory can thus find its
 * cluster even if its flags list none of the peers.
 */
import { randomUUID } from "node:crypto";
import { type HttpClient, readAll } from "#io";
import { calleeOf, callerOf } from "#peer";
import type { PeerPorts } from "../listeners/peer-ports.ts";

/** The maximum number of callers that are recorded. */
const CALLERS_MAX = 32;

/**
 * A response header with this process's random ID, sent while the member starts. It lets the
 * process detect that a peer URL leads back to itself.
 */
const STARTING = "x-holdfast-starting";
const PROCESS = randomUUID();
const ANSWER_BYTES_MAX = 4_096;

/** Lists the callers' peer URLs; with `callee`, only of those that asked for that member. */
export type EarlyCallers = (callee?: bigint) => readonly string[];

/**
 * Answers peer requests with 503 and records who sent them, until `ports.open` installs another
 * handler.
 */
export function recordEarlyCallers(ports: Pick<PeerPorts, "open">): EarlyCallers {
  const callees = new Map<string, bigint>();
  ports.open((request, response) => {
    const [url] = callerOf(request.headers)?.peerUrls ?? [];
    if (url !== undefined && callees.size < CALLERS_MAX && !callees.get(url)) {
      callees.set(url, calleeOf(request.headers));
    }
    response.send(
      503,
      { "content-type": "text/plain", [STARTING]: PROCESS },
      "503 the member is starting\n",
    );
  });
  return (callee) =>
    [...callees.keys()].filter((url) => callee === undefined || callees.get(url) === callee);
}

/** Whether `url` leads to a starting member of this process. Rejects if nothing responds. */
export async function leadsHere(
  url: string,
  { http, timeoutMs }: { readonly http: HttpClient; readonly timeoutMs: number },
): Promise<boolean> {
  const timeouts = { connectTimeoutMs: timeoutMs, answerTimeoutMs: timeoutMs };
  const request = { method: "GET", url, target: "/version", headers: {}, isAlone: true };
  const { headers, body } = await http.request({ ...request, ...timeouts });
  await readAll(body, ANSWER_BYTES_MAX, timeoutMs);
  return headers[STARTING] === PROCESS;
}

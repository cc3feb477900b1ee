/** The route on the peer URLs at which every host, with or without an agent, serves its facts. */
import { type HttpClient, type HttpStreamHandler, readAll } from "#io";
import { callerOf } from "#peer";
import { HOST_FACTS } from "#recovery";
import { parseAs } from "#schema";
import type { FactsTransport, PeerDirectory } from "./directory.ts";

const TARGET = "/members/facts";
/**
 * A request header with the caller's peer URL if the caller wants to be polled back, or else "-".
 * Requiring it keeps web pages from making the request.
 */
const FROM = "x-holdfast-facts-from";
/** A request header that says that the caller has an agent. */
const AGENT = "x-holdfast-facts-agent";
/** A request header that lets the host leave out its lineage. */
const BRIEF = "x-holdfast-facts-brief";
/** A response header with the directory's `run`. */
const RUN = "x-holdfast-run";
const BODY_BYTES_MAX = 512 * 1024;

/** A server responded, but not with facts. */
export class NoFacts extends Error {
  constructor(status: number) {
    super(`the response, with status ${status}, has no facts`);
    this.name = "NoFacts";
  }
}

/** Answers requests for the host's facts, and shows the directory who else calls. */
export function factsRoutes(directory: PeerDirectory, next: HttpStreamHandler): HttpStreamHandler {
  return (request, response) => {
    const from = request.path === TARGET ? request.headers[FROM] : undefined;
    const wishes = {
      isFromAgent: AGENT in request.headers,
      omitsLineage: BRIEF in request.headers,
    };
    const facts = from === undefined ? undefined : directory.answer({ from, ...wishes });
    if (facts !== undefined) {
      const headers = { "content-type": "application/json", [RUN]: directory.run };
      return response.send(200, headers, JSON.stringify(facts));
    }
    const caller = callerOf(request.headers);
    if (caller !== undefined) directory.calledBy(caller);
    return next(request, response);
  };
}

export function httpFacts(http: HttpClient, timeoutMs: number): FactsTransport {
  return async (url, { from = "-", isFromAgent, omitsLineage }) => {
    const { status, headers, body } = await http.request({
      method: "GET",
      url,
      target: TARGET,
      headers: {
        [FROM]: from,
        ...(isFromAgent && { [AGENT]: "true" }),
        ...(omitsLineage && { [BRIEF]: "true" }),
      },
      connectTimeoutMs: timeoutMs,
      answerTimeoutMs: timeoutMs,
    });
    const json = (await readAll(body, BODY_BYTES_MAX, timeoutMs)).toString();
    if (status === 404) return undefined;
    const facts = status === 200 ? parseAs(HOST_FACTS, json) : undefined;
    if (facts === undefined) throw new NoFacts(status);
    return { facts, run: headers[RUN] };
  };
}

/** The HTTP calls between fleet agents. They use the peer URLs, so peer TLS protects them. */
import { errorText, scaledTimeoutMs } from "#base";
import {
  type HttpClient,
  type HttpHeaders,
  type HttpStreamHandler,
  type HttpStreamRequest,
  readAll,
} from "#io";
import { CHOICE, hasAgent } from "#recovery";
import { matches, parseAs } from "#schema";
import { factsRoutes, type FactsTransport, httpFacts, NoFacts } from "#supervisor";
import type { Agent } from "./agent.ts";
import { FLEET_COMMAND, FleetRefusal } from "./plan/commands.ts";
import type { AgentSettings, FleetTransport } from "./ports.ts";
import { HOST_REPORT } from "./report.ts";
import type { FleetStatus } from "./status.ts";

/** The header with the caller's peer URL. Requiring it blocks cross-origin browser requests. */
const FROM = "x-holdfast-agent";
/**
 * This header asks a host to include its lineage, which identifies the writes that it has stored,
 * in its report. Releases before 0.6.0 ignore it.
 */
const WITH_LINEAGE = "x-holdfast-with-lineage";
/**
 * This header asks a member to fetch the fleet's status from its leader. Releases before 0.6.0
 * ignore it.
 */
const ASK_LEADER = "x-holdfast-ask-leader";
const BODY_BYTES_MAX = 512 * 1024;
const COMMAND_TIMEOUT_MS = 5_000;
const REFUSED = 422;
const NO_REPORT = "the response is not an agent's report";
/** Where agents up to 0.7.0 serve and fetch their facts. */
const FORMER_FACTS_PATH = "/fleet/report";

/** The server at a peer URL is not an agent: it is etcd, or a member that runs without one. */
class NotAnAgent extends Error {
  constructor(status: number) {
    super(`the server there runs without an agent (status ${status})`);
    this.name = "NotAnAgent";
  }
}

/** Handles requests for the host's facts and below /fleet/, and passes all others to `others`. */
export function peerRoutes(agent: Agent, others: HttpStreamHandler): HttpStreamHandler {
  const next = factsRoutes(agent.directory, others);
  return async (request, response) => {
    if (!request.path.startsWith("/fleet/")) return next(request, response);
    const [status, body] = await answer(agent, request);
    response.send(status, { "content-type": "application/json" }, JSON.stringify(body));
  };
}

async function answer(agent: Agent, request: HttpStreamRequest): Promise<[number, unknown]> {
  try {
    const body = await readAll(request.body, BODY_BYTES_MAX, COMMAND_TIMEOUT_MS);
    const from = request.headers[FROM];
    if (from === undefined) return [400, "this path is for agents; use the client URL"];
    if (request.path === FORMER_FACTS_PATH) {
      const omitsLineage = !(WITH_LINEAGE in request.headers);
      return [200, agent.directory.answer({ from, isFromAgent: true, omitsLineage })];
    }
    if (request.path === "/fleet/status") {
      const asksLeader = ASK_LEADER in request.headers && agent.report().hasData;
      return [200, asksLeader ? await agent.status() : agent.overview().status()];
    }
    if (request.path === "/fleet/choice") {
      const choice = parseAs(CHOICE, body.toString());
      if (choice === undefined) return [REFUSED, "the leader cannot read this choice"];
      await agent.choose(choice);
      return [200, "chosen"];
    }
    if (request.path !== "/fleet/command") return [404, "not found"];
    const command = parseAs(FLEET_COMMAND, body.toString());
    if (command === undefined) return [REFUSED, "the leader does not know this command"];
    return [200, await agent.command(command, false)];
  } catch (error) {
    return [error instanceof FleetRefusal ? REFUSED : 503, errorText(error)];
  }
}

/** A handler that turns an error of this kind into undefined, and throws any other. */
function unless(kind: new (status: number) => Error): (error: unknown) => undefined {
  return (error) => {
    if (!(error instanceof kind)) throw error;
  };
}

export function httpTransport(
  http: HttpClient,
  { peerUrls: [from = ""], electionTimeoutMs }: AgentSettings,
): FleetTransport {
  const commandMs = scaledTimeoutMs(COMMAND_TIMEOUT_MS, electionTimeoutMs);
  const call = async (
    url: string,
    target: string,
    body?: Buffer,
    more: HttpHeaders = {},
  ): Promise<string> => {
    const timeoutMs = body === undefined ? electionTimeoutMs : commandMs;
    const response = await http.request({
      method: body === undefined ? "GET" : "POST",
      url,
      target,
      headers: { [FROM]: from, ...more },
      ...(body && { body }),
      connectTimeoutMs: electionTimeoutMs,
      answerTimeoutMs: timeoutMs,
    });
    const json = (await readAll(response.body, BODY_BYTES_MAX, timeoutMs)).toString();
    if (response.status === 200) return json;
    if (response.status === REFUSED) throw new FleetRefusal(String(JSON.parse(json)));
    if (response.status === 404 || body === undefined) throw new NotAnAgent(response.status);
    throw new Error(`status ${response.status}: ${json.trim().slice(0, 200)}`);
  };
  const fetchFacts = httpFacts(http, electionTimeoutMs);
  const fetchFormerFacts: FactsTransport = async (url, request) => {
    // A host does not learn its own URL, so that stands for a caller that wants to stay unknown.
    const headers = {
      [FROM]: request.from ?? url,
      ...(!request.omitsLineage && { [WITH_LINEAGE]: "true" }),
    };
    const json = await call(url, FORMER_FACTS_PATH, undefined, headers).catch(unless(NotAnAgent));
    if (json === undefined) return undefined;
    const facts = parseAs(HOST_REPORT, json);
    if (facts === undefined) throw new Error(NO_REPORT);
    return { facts, run: facts.boot };
  };
  return {
    facts: async (url, request) => {
      const response = await fetchFacts(url, request).catch(unless(NoFacts));
      if (response === undefined) return fetchFormerFacts(url, request);
      if (hasAgent(response.facts) && !matches(HOST_REPORT, response.facts))
        throw new Error(NO_REPORT);
      return response;
    },
    status: async (url, asksLeader) => {
      const headers = asksLeader ? { [ASK_LEADER]: "true" } : {};
      return JSON.parse(await call(url, "/fleet/status", undefined, headers)) as FleetStatus;
    },
    choose: async (url, choice) => {
      await call(url, "/fleet/choice", Buffer.from(JSON.stringify(choice))).catch(
        (error: unknown) => {
          if (!(error instanceof NotAnAgent)) throw error;
          throw new FleetRefusal(
            `the leader at ${url} runs a release before 0.6.0; upgrade it, or ` +
              "move the leadership here",
          );
        },
      );
    },
    command: async (url, command) => {
      const json = await call(url, "/fleet/command", Buffer.from(JSON.stringify(command)));
      return String(JSON.parse(json));
    },
  };
}

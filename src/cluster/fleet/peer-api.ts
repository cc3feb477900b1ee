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
import { factsRoutes, httpFacts, NoFacts } from "#supervisor";
import type { Agent } from "./agent.ts";
import { FLEET_COMMAND, FleetRefusal } from "./plan/commands.ts";
import type { AgentSettings, FleetTransport } from "./ports.ts";
import { HOST_REPORT } from "./report.ts";
import type { FleetStatus } from "./status.ts";

/** The header with the caller's peer URL. Requiring it blocks cross-origin browser requests. */
const FROM = "x-holdfast-agent";
/** This header asks a member to fetch the fleet's status from its leader. */
const ASK_LEADER = "x-holdfast-ask-leader";
const BODY_BYTES_MAX = 512 * 1024;
const COMMAND_TIMEOUT_MS = 5_000;
const REFUSED = 422;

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
    if (!(FROM in request.headers)) return [400, "this path is for agents; use the client URL"];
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
    if (response.status === 404 || body === undefined)
      throw new Error(`the server there runs without an agent (status ${response.status})`);
    throw new Error(`status ${response.status}: ${json.trim().slice(0, 200)}`);
  };
  const fetchFacts = httpFacts(http, electionTimeoutMs);
  return {
    facts: async (url, request) => {
      const response = await fetchFacts(url, request).catch((error: unknown) => {
        // Any response shows that a server runs there, such as a member that is still starting.
        if (!(error instanceof NoFacts)) throw error;
      });
      if (response === undefined) return undefined;
      if (hasAgent(response.facts) && !matches(HOST_REPORT, response.facts))
        throw new Error("the response is not an agent's report");
      return response;
    },
    status: async (url, asksLeader) => {
      const headers = asksLeader ? { [ASK_LEADER]: "true" } : {};
      return JSON.parse(await call(url, "/fleet/status", undefined, headers)) as FleetStatus;
    },
    choose: async (url, choice) => {
      await call(url, "/fleet/choice", Buffer.from(JSON.stringify(choice)));
    },
    command: async (url, command) => {
      const json = await call(url, "/fleet/command", Buffer.from(JSON.stringify(command)));
      return String(JSON.parse(json));
    },
  };
}

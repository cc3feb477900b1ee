/** The agents' calls to each other, on the peer URLs and therefore under peer TLS. */
import { errorText, scaledTimeoutMs } from "#base";
import type { HttpClient, HttpStreamHandler, HttpStreamRequest } from "#io";
import { readAll } from "#peer";
import { parseAs } from "#schema";
import type { Agent } from "./agent.ts";
import { FLEET_COMMAND, FleetRefusal } from "./plan/commands.ts";
import { type AgentSettings, type FleetTransport, NotAnAgent } from "./ports.ts";
import { HOST_REPORT, type HostReport } from "./report.ts";
import type { FleetStatus } from "./status.ts";

/** The caller's peer URL. A browser cannot send this header to another origin. */
const FROM = "x-holdfast-agent";
const BODY_BYTES_MAX = 256 * 1024;
const COMMAND_TIMEOUT_MS = 5_000;
const REFUSED = 422;

/** Answers the paths below /fleet/, and passes the others on. */
export function peerRoutes(agent: Agent, next: HttpStreamHandler): HttpStreamHandler {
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
    if (request.path === "/fleet/report") return [200, agent.report(from)];
    if (request.path === "/fleet/status") return [200, agent.localStatus()];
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
  const call = async (url: string, target: string, body?: Buffer, as = from): Promise<string> => {
    const timeoutMs = body === undefined ? electionTimeoutMs : commandMs;
    const response = await http.request({
      method: body === undefined ? "GET" : "POST",
      url,
      target,
      headers: { [FROM]: as },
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
  const reportAt = async (url: string, as: string): Promise<HostReport> => {
    const report = parseAs(HOST_REPORT, await call(url, "/fleet/report", undefined, as));
    if (report === undefined) throw new Error("the response is not an agent's report");
    return report;
  };
  return {
    report: (url) => reportAt(url, from),
    // An agent of any release ignores a caller that gives the agent's own URL.
    peek: (url) => reportAt(url, url),
    status: async (url) => JSON.parse(await call(url, "/fleet/status")) as FleetStatus,
    command: async (url, command) => {
      const json = await call(url, "/fleet/command", Buffer.from(JSON.stringify(command)));
      return String(JSON.parse(json));
    },
  };
}

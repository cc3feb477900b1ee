/**
 * The routes on which a host serves its health report to other hosts. They are on the peer port,
 * whose users may read all data anyway. They do not use Raft, so they work without a leader.
 */
import { FINDING, HEALTH_REPORT } from "#assessment";
import { errorText } from "#base";
import type { HttpStreamHandler } from "#io";
import { array, boolean, type Infer, number, object, record, string } from "#schema";

export const REPORT_PATH = "/health/report";
export const REVOCATIONS_PATH = "/health/revocations";
/** The header with the caller's cluster ID. Requiring it blocks cross-origin browser requests. */
export const CLUSTER_HEADER = "x-holdfast-health";
export const OTHER_CLUSTER = 412;

/** A health report, plus fields that are shared with other hosts but never with clients. */
export type HostHealth = Infer<typeof HOST_HEALTH>;
export const HOST_HEALTH = object({
  ...HEALTH_REPORT,
  name: string,
  incarnation: string.optional(),
  /**
   * The version of `findings` for users other than root, without the information that needs root.
   */
  findingsForUsers: array(FINDING),
  /** A fingerprint of each setting on which hosts must agree, by its name. */
  settings: record(string),
  /** The time since the host started, or since a reloaded file last changed one of `settings`. */
  unchangedSeconds: number,
  /** The host's clock when it made the report, in Unix milliseconds. */
  wallMs: number.optional(),
  /** The IDs of the secrets in the host's cluster secret file. */
  secrets: object({
    current: string,
    next: string.optional(),
    previous: string.optional(),
  }).optional(),
  /** The host's --backup-location, and the members whose backups the host has just seen there. */
  backupDirectory: object({ path: string, memberIds: array(string) }).optional(),
  encryptsBackups: boolean,
  /** A fingerprint of the response at REVOCATIONS_PATH. Empty if the host revokes nothing. */
  revocations: string,
});

export interface Reporter {
  /** This host's cluster ID, in hex. Undefined if the host has no cluster yet. */
  clusterId(): string | undefined;
  /** Builds this host's report. Resolves within about a second, even if a check hangs. */
  report(): Promise<HostHealth>;
  revocations(): object;
}

const TEXT = { "content-type": "text/plain; charset=utf-8" };

/** Serves REPORT_PATH and REVOCATIONS_PATH, and passes other requests to `next`. */
export function reportRoutes(reporter: Reporter, next: HttpStreamHandler): HttpStreamHandler {
  const answer: HttpStreamHandler = async ({ method, path, headers }, response) => {
    const caller = headers[CLUSTER_HEADER];
    if (caller === undefined || method !== "GET") {
      return response.send(400, TEXT, "400 this path is for members; use the client URL\n");
    }
    const own = reporter.clusterId() ?? caller;
    if (own !== caller) return response.send(OTHER_CLUSTER, TEXT, own);
    try {
      const body = path === REPORT_PATH ? await reporter.report() : reporter.revocations();
      response.send(200, { "content-type": "application/json" }, JSON.stringify(body));
    } catch (error) {
      response.send(500, TEXT, `${errorText(error)}\n`);
    }
  };
  return (request, response) => {
    const isOwn = request.path === REPORT_PATH || request.path === REVOCATIONS_PATH;
    return (isOwn ? answer : next)(request, response);
  };
}

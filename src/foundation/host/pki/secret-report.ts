/** What a host tells `holdfast pki status` about its secret file and its clients. */
import type { HttpStreamHandler } from "#io";
import type { Caller } from "./callers.ts";
import type { ClusterSecret } from "./cluster-secret.ts";
import { revocationDigestOf, type SecretFile } from "./secret-format.ts";

export const SECRET_REPORT_PATH = "/pki/status";
/**
 * The most clients that one report lists. Clients that do not use the current secret come first.
 */
const CLIENTS_MAX = 2_000;

/** A secret file without its secrets: their IDs, and a digest of the revocations. */
export interface FileSummary {
  readonly current: string;
  readonly next?: string | undefined;
  readonly previous?: string | undefined;
  readonly revocations: string;
}

export interface SecretReport extends FileSummary {
  readonly name: string;
  readonly peerUrls: readonly string[];
  /** Why the file on disk is unusable. The other fields then describe its last valid contents. */
  readonly failure?: string | undefined;
  /** The names of the hosts that are connected on the peer port. */
  readonly peers: readonly string[];
  readonly clients: readonly Caller[];
}

export function summaryOf(file: SecretFile): FileSummary {
  const { current, next, previous } = file;
  const revocations = revocationDigestOf(file);
  return { current: current.id, next: next?.id, previous: previous?.id, revocations };
}

/**
 * Wraps the peer port's handler, `next`, so that it also serves this host's SecretReport. The
 * caller must have a verified peer certificate.
 */
export function withSecretReport(
  secret: ClusterSecret,
  host: Pick<SecretReport, "name" | "peerUrls">,
  next: HttpStreamHandler,
): HttpStreamHandler {
  const answer: HttpStreamHandler = async ({ peer, method }, response) => {
    const text = { "content-type": "text/plain; charset=utf-8" };
    if (peer.certificateCommonName === undefined) {
      return response.send(403, text, "403 this path requires a peer certificate\n");
    }
    if (method !== "GET") return response.send(405, { ...text, allow: "GET" }, "405 use GET\n");
    await secret.refresh();
    const summary = summaryOf(secret.file);
    const rank = ({ secretId }: Caller): number => Number(secretId === summary.current);
    const clients = secret.callers.client
      .list(Date.now())
      .sort((a, b) => rank(a) - rank(b))
      .slice(0, CLIENTS_MAX);
    const names = secret.callers.peer.list(Date.now()).map(({ name }) => name);
    const peers = [...new Set(names)].filter((name) => name !== "");
    const report: SecretReport = { ...host, ...summary, failure: secret.failure, peers, clients };
    response.send(200, { "content-type": "application/json" }, JSON.stringify(report));
  };
  return (request, response) =>
    (request.path === SECRET_REPORT_PATH ? answer : next)(request, response);
}

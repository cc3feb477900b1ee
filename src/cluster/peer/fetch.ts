/** Requests that a process sends to a cluster before it is a member (PV-04, PV-05). */
import { type HttpClient, type HttpHeaders, readAll, statusText } from "#io";
import type { PeerMember, PeerVersions } from "#peer-api";
import { decodeMembers } from "./members-json.ts";
import { HEADER, parseId } from "./versions.ts";

export interface FetchOptions {
  readonly http: HttpClient;
  /**
   * The timeout for each URL. It applies separately to connecting and to waiting for the response.
   */
  readonly timeoutMs: number;
}

export interface FetchedCluster {
  readonly clusterId: bigint;
  readonly members: readonly PeerMember[];
  readonly headers: HttpHeaders;
}

const ANSWER_BYTES_MAX = 4 * 1024 * 1024;

/**
 * Tries `urls` in order and returns the cluster as described by the first that responds. If all
 * fail, the error lists each URL's failure.
 */
export async function fetchCluster(
  options: FetchOptions,
  urls: readonly string[],
): Promise<FetchedCluster> {
  const failures: string[] = [];
  for (const url of urls) {
    try {
      const { headers, text } = await get(options, url, "/members");
      const clusterId = headers["x-etcd-cluster-id"] ?? "";
      if (!/^[0-9a-f]{1,16}$/i.test(clusterId)) throw new Error("the response has no cluster id");
      const members = decodeMembers(text);
      if (members.length === 0) throw new Error("the list of members is empty");
      return { clusterId: BigInt(`0x${clusterId}`), members, headers };
    } catch (error) {
      failures.push(`${url}: ${(error as Error).message}`);
    }
  }
  throw new Error(`cannot fetch the members of the cluster: ${failures.join("; ")}`);
}

/** Fetches the server and cluster versions from the `/version` route of a peer URL. */
export async function fetchVersions(options: FetchOptions, url: string): Promise<PeerVersions> {
  const { text } = await get(options, url, "/version");
  return decodeVersions(text);
}

/**
 * Fetches the identity of the process at a peer URL. The member ID is 0 if the process does not
 * report it, as with etcd.
 */
export async function fetchIdentity(
  options: FetchOptions,
  url: string,
): Promise<{ readonly memberId: bigint; readonly incarnation: string | undefined }> {
  const headers = await fetchHeaders(options, url);
  return { memberId: parseId(headers[HEADER.memberId]), incarnation: headers[HEADER.incarnation] };
}

/** The headers in which the process at a peer URL describes itself. */
export async function fetchHeaders(options: FetchOptions, url: string): Promise<HttpHeaders> {
  return (await get(options, url, "/version")).headers;
}

/** Asks a peer whether a downgrade is in progress. etcd before 3.5 does not have this route. */
export async function fetchDowngradeEnabled(options: FetchOptions, url: string): Promise<boolean> {
  const { text } = await get(options, url, "/downgrade/enabled");
  return text.trim() === "true";
}

/**
 * Whether the member at `url` is the leader, for members that do not report their leader. Asks it
 * to renew lease 0, which never exists: a follower rejects the request, and only a leader looks the
 * lease up.
 */
export async function fetchIsLeader(options: FetchOptions, url: string): Promise<boolean> {
  const { status, text } = await ask(options, url, "POST", "/leases");
  return status === 200 || (status === 404 && text.includes("lease not found"));
}

export function decodeVersions(text: string): PeerVersions {
  const { etcdserver, etcdcluster, holdfast } = JSON.parse(text) as Record<string, unknown>;
  if (typeof etcdserver !== "string") throw new Error("the response has no version");
  return {
    server: etcdserver,
    cluster: typeof etcdcluster === "string" && etcdcluster !== "" ? etcdcluster : "not_decided",
    ...(holdfast === undefined ? { isEtcd: true } : {}),
  };
}

async function get(options: FetchOptions, url: string, target: string): Promise<Fetched> {
  const fetched = await ask(options, url, "GET", target);
  if (fetched.status === 200) return fetched;
  throw new Error(statusText(fetched.status, fetched.text));
}

interface Fetched {
  readonly status: number;
  readonly headers: HttpHeaders;
  readonly text: string;
}

async function ask(
  { http, timeoutMs }: FetchOptions,
  url: string,
  method: "GET" | "POST",
  target: string,
): Promise<Fetched> {
  const { status, headers, body } = await http.request({
    method,
    url,
    target,
    headers: {},
    ...(method === "POST" && { body: Buffer.alloc(0) }),
    connectTimeoutMs: timeoutMs,
    answerTimeoutMs: timeoutMs,
    isAlone: true,
  });
  const text = (await readAll(body, ANSWER_BYTES_MAX, timeoutMs)).toString("utf8");
  return { status, headers, text };
}

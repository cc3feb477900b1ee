/**
 * Checks a member's health as the v2 `etcdctl cluster-health` did: `GET <client URL>/health`, where
 * the first URL that responds decides. Callers check all members concurrently, each with its own
 * timeout, so that a frozen member delays no other.
 */
import { parseJson } from "#base";
import type { ListedMember } from "./answers.ts";

export type HealthStatus = "healthy" | "unhealthy" | "unreachable" | "unpublished" | "unknown";

export interface MemberHealth {
  readonly member: ListedMember;
  readonly verdict: HealthStatus;
  /** etcdctl's output lines, each ending in a newline. */
  readonly lines: readonly string[];
}

export interface HealthStyle {
  /** The minor version of the etcdctl whose output to reproduce. */
  readonly minor: number;
  /** The response body. Rejects with Go's error text if the request fails or times out. */
  readonly get: (url: string) => Promise<string>;
}

/** Since this etcdctl minor version, a cluster with unhealthy members is reported as degraded. */
const DEGRADED_SINCE = 3;

export async function checkMember(
  member: ListedMember,
  { minor, get }: HealthStyle,
): Promise<MemberHealth> {
  const name = `member ${member.id.toString(16)}`;
  if (member.clientUrls.length === 0) {
    const line = `${name} is unreachable: no available published client urls\n`;
    return { member, verdict: "unpublished", lines: [line] };
  }
  const lines: string[] = [];
  for (const url of member.clientUrls) {
    try {
      const isHealthy = isHealthyPage(await get(`${url}/health`));
      const word = isHealthy ? "healthy" : "unhealthy";
      lines.push(`${name} is ${word}: got ${word} result from ${url}\n`);
      return { member, verdict: word, lines };
    } catch (error) {
      const why = goGetText(`${url}/health`, error as Error, minor);
      lines.push(`failed to check the health of ${name} on ${url}: ${why}\n`);
    }
  }
  lines.push(`${name} is unreachable: [${member.clientUrls.join(" ")}] are all unreachable\n`);
  return { member, verdict: "unreachable", lines };
}

/** Builds a health result from evidence other than the member's /health response. */
export function healthBy(member: ListedMember, verdict: HealthStatus, why: string): MemberHealth {
  return { member, verdict, lines: [`member ${member.id.toString(16)} is ${verdict}: ${why}\n`] };
}

/**
 * Whether a /health response says healthy. Also accepts the boolean that old etcd versions sent.
 * Throws if `body` is not such a response.
 */
function isHealthyPage(body: string): boolean {
  const page = parseJson(body);
  if (page === undefined) {
    throw new NotHealthPage(`the response is not JSON: ${JSON.stringify(body.slice(0, 40))}`);
  }
  const health = (page as { health?: unknown } | null)?.health;
  if (typeof health === "string") return health === "true";
  if (typeof health === "boolean") return health;
  throw new NotHealthPage(`no "health" in ${JSON.stringify(body.slice(0, 40))}`);
}

class NotHealthPage extends Error {}

/**
 * Formats a failed GET request as etcdctl prints it. The URL is quoted from etcdctl 3.4 on, because
 * Go 1.14 began to quote it.
 */
function goGetText(url: string, error: Error, minor: number): string {
  if (error instanceof NotHealthPage) return error.message;
  if (minor > DEGRADED_SINCE) return `Get "${url}": ${error.message}`;
  return `Get ${url}: ${error.message.replace(": connect: ", ": getsockopt: ")}`;
}

/**
 * Returns the word that etcdctl prints after "cluster is". The command exits with 0 for "healthy",
 * and otherwise with 5.
 */
export function clusterVerdict(verdicts: readonly HealthStatus[], minor: number): string {
  const healthy = verdicts.filter((verdict) => verdict === "healthy").length;
  if (minor < DEGRADED_SINCE) return healthy > 0 ? "healthy" : "unhealthy";
  if (healthy === verdicts.length) return "healthy";
  return healthy === 0 ? "unavailable" : "degraded";
}

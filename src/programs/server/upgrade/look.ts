/** Asks the members for their health on the peer ports, where a host needs no user. */
import { codeOf, errorText } from "#base";
import { CLUSTER_HEADER, HOST_HEALTH, REPORT_PATH } from "#exchange";
import { type Clock, type HttpClient, readAll, statusText } from "#io";
import { fetchCluster, fetchIdentity } from "#peer";
import type { PeerMember } from "#peer-api";
import { parseAs } from "#schema";
import type { SeenMember, Sight } from "./turn.ts";

const TIMEOUT_MS = 3_000;
const BODY_BYTES_MAX = 4 * 1024 * 1024;

interface Link {
  readonly http: HttpClient;
  readonly clock: Clock;
}

async function get({ http }: Link, url: string, target: string, clusterId = "") {
  const limits = { connectTimeoutMs: TIMEOUT_MS, answerTimeoutMs: TIMEOUT_MS, isAlone: true };
  const headers = { [CLUSTER_HEADER]: clusterId };
  const { status, body } = await http.request({ method: "GET", url, target, headers, ...limits });
  return { status, text: String(await readAll(body, BODY_BYTES_MAX, TIMEOUT_MS)) };
}

/** Never rejects. */
export async function lookAtMembers(link: Link, ownUrl: string): Promise<Sight> {
  try {
    // An agent without a member, or a member that is starting, answers with an error.
    if ((await get(link, ownUrl, "/members")).status !== 200) return { kind: "no member" };
    const options = { http: link.http, timeoutMs: TIMEOUT_MS };
    const cluster = await fetchCluster(options, [ownUrl]);
    const ownId = (await fetchIdentity(options, ownUrl)).memberId;
    const ask = (member: PeerMember) => {
      const url = member.id === ownId ? ownUrl : member.peerUrls[0];
      return askMember(link, member, url ?? "", cluster.clusterId.toString(16));
    };
    // Replicas first: one that is silent must not make the voters' answers old.
    const answers = await Promise.all(cluster.members.filter((one) => one.isReplica).map(ask));
    const startMs = link.clock.monotonicMs();
    answers.push(...(await Promise.all(cluster.members.filter((one) => !one.isReplica).map(ask))));
    const members = answers.map((read) => read(startMs));
    return { kind: "members", ownId: ownId.toString(16), members };
  } catch (error) {
    return { kind: "unreachable", error: `${ownUrl}: ${codeOf(error) ?? errorText(error)}` };
  }
}

/** The result gives the range of the member's clock, from `startMs` until it is called. */
async function askMember(
  link: Link,
  { id, name, isLearner, isReplica = false }: PeerMember,
  url: string,
  clusterId: string,
): Promise<(startMs: number) => SeenMember> {
  const { clock } = link;
  const askedMs = clock.monotonicMs();
  let [wallMs, answer]: [number, Pick<SeenMember, "state" | "error">] = [clock.wallMs(), {}];
  try {
    const { status, text } = await get(link, url, REPORT_PATH, clusterId);
    const health = parseAs(HOST_HEALTH, text);
    // etcd has no such page.
    if (health?.member?.id === id.toString(16)) answer = { state: health.member };
    else if (status === 200) answer = { error: `${url} runs no such member` };
    else if (status !== 404) answer = { error: `${url}: ${statusText(status, text)}` };
    wallMs = health?.wallMs ?? wallMs;
  } catch (error) {
    answer = { error: `${url}: ${codeOf(error) ?? errorText(error)}` };
  }
  const answeredMs = clock.monotonicMs();
  return (startMs) => {
    const nowMs = clock.monotonicMs();
    const clockMs = { min: wallMs + startMs - answeredMs, max: wallMs + nowMs - askedMs };
    const hex = id.toString(16);
    return { id: hex, name: name || hex, isLearner, isReplica, clockMs, ...answer };
  };
}

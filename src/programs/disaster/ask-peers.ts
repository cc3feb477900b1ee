/** Asks a stopped member's peers whether they run, before any is called lost. */
import { connect } from "node:net";
import { codeOf, errorText } from "#base";
import { openHttpClient, parseListenUrl } from "#host";
import { fetchCluster, fetchPeerReports } from "#peer";
import type { Survivor } from "./survivor.ts";

const TIMEOUT_MS = 2_000;

export type PeerAnswer =
  /** `hasLeader` is undefined if the member does not say, as a follower that runs etcd. */
  | { readonly kind: "member"; readonly clusterId: bigint; readonly hasLeader: boolean | undefined }
  /** Nothing accepts a connection at the URL. */
  | { readonly kind: "silent"; readonly error: string }
  /** Something listens, but does not answer as a member. This command has no peer certificate. */
  | { readonly kind: "unknown"; readonly error: string };

/** Never rejects. */
export type AskPeer = (url: string) => Promise<PeerAnswer>;

export interface AskedPeer {
  readonly id: bigint;
  readonly url: string;
  readonly answer: PeerAnswer;
}

/** Asks each voter that the survivors list, and whose directory is not among them. */
export function askPeers(survivors: readonly Survivor[], ask: AskPeer): Promise<AskedPeer[]> {
  const rows = new Map(survivors.flatMap(({ members }) => members).map((row) => [row.id, row]));
  const absent = [...rows.values()].filter(
    ({ id, isLearner }) => !isLearner && survivors.every(({ log }) => log?.memberId !== id),
  );
  return Promise.all(absent.map(({ id, peerUrls }) => askAtEachUrl(id, peerUrls, ask)));
}

/** A peer is silent only if all of its URLs are. */
async function askAtEachUrl(id: bigint, urls: readonly string[], ask: AskPeer): Promise<AskedPeer> {
  const askAt = async (url: string): Promise<AskedPeer> => ({ id, url, answer: await ask(url) });
  const [first = "", ...more] = urls;
  const all = await Promise.all([askAt(first), ...more.map(askAt)]);
  const answering = (kind: PeerAnswer["kind"]) => all.find(({ answer }) => answer.kind === kind);
  return answering("member") ?? answering("unknown") ?? all[0];
}

export const askOverNetwork: AskPeer = async (url) => {
  try {
    await dial(url);
  } catch (error) {
    // If a name has several addresses, the error has no message.
    return { kind: "silent", error: errorText(error) || String(codeOf(error)) };
  }
  const options = { http: openHttpClient({}), timeoutMs: TIMEOUT_MS };
  try {
    const { clusterId } = await fetchCluster(options, [url]);
    const [report] = await fetchPeerReports(options, [url]);
    const isKnown = report !== undefined && (report.isHoldfast || report.leader !== 0n);
    return { kind: "member", clusterId, hasLeader: isKnown ? report.leader !== 0n : undefined };
  } catch (error) {
    return { kind: "unknown", error: errorText(error) };
  } finally {
    options.http.close();
  }
};

function dial(url: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const address = parseListenUrl(url);
    const socket =
      address.kind === "unix" ? connect(address.path) : connect(address.port, address.host);
    const end = (error?: Error): void => {
      socket.destroy();
      if (error === undefined) resolve();
      else reject(error);
    };
    socket.setTimeout(TIMEOUT_MS, () => end(new Error(`no connection within ${TIMEOUT_MS} ms`)));
    socket.on("connect", () => end()).on("error", end);
  });
}

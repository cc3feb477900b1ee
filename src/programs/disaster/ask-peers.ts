/** Asks a stopped member's peers whether they run, before any is called lost. */
import { connect } from "node:net";
import { errorText } from "#base";
import { openHttpClient } from "#host";
import { fetchCluster, fetchPeerReports } from "#peer";
import type { Survivor } from "./survivor.ts";

const TIMEOUT_MS = 2_000;

export type PeerAnswer =
  | { readonly kind: "member"; readonly clusterId: bigint; readonly hasLeader: boolean }
  /** Nothing accepts a connection at the URL. */
  | { readonly kind: "silent"; readonly error: string }
  /** Something listens, but does not answer this command, which has no peer certificate. */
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
  return Promise.all(
    absent.map(async ({ id, peerUrls: [url = ""] }) => ({ id, url, answer: await ask(url) })),
  );
}

export const askOverNetwork: AskPeer = async (url) => {
  try {
    await dial(url);
  } catch (error) {
    return { kind: "silent", error: errorText(error) };
  }
  const options = { http: openHttpClient({}), timeoutMs: TIMEOUT_MS };
  try {
    const { clusterId } = await fetchCluster(options, [url]);
    const [report] = await fetchPeerReports(options, [url]);
    return { kind: "member", clusterId, hasLeader: report !== undefined && report.leader !== 0n };
  } catch (error) {
    return { kind: "unknown", error: errorText(error) };
  } finally {
    options.http.close();
  }
};

function dial(url: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const { protocol, hostname, host, port } = new URL(url);
    const defaultPort = protocol === "https:" ? 443 : 80;
    const socket = protocol.startsWith("unix")
      ? connect({ path: host })
      : connect({ host: hostname.replace(/^\[|\]$/g, ""), port: Number(port || defaultPort) });
    const end = (error?: Error): void => {
      socket.destroy();
      if (error === undefined) resolve();
      else reject(error);
    };
    socket.setTimeout(TIMEOUT_MS, () => end(new Error(`no connection within ${TIMEOUT_MS} ms`)));
    socket.on("connect", () => end()).on("error", end);
  });
}

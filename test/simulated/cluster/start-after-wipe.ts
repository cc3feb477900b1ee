/** How a simulated host with an empty disk starts, as in server/startup/start-mode.ts. */
import { deriveClusterId, deriveMemberId, deriveTokenId } from "#datadir";
import { systemDigests } from "#host";
import { discover, type Discovery } from "#member";
import type { SimulatedNetwork, SimulatedProcess } from "#fakes";
import type { PeerReport } from "#peer-api";
import { decideEmptyStart, type StartMode } from "#recovery";

/** `configured` is how it was first started. Rejects where the server would exit. */
export async function startAfterWipe(
  configured: StartMode,
  discovery: Discovery,
): Promise<StartMode> {
  const { peerUrls } = discovery;
  const listed = configured.members;
  const idOf = (urls: readonly string[]): bigint =>
    deriveMemberId(urls, "simulated", systemDigests);
  const ids = listed.map((row) => idOf(row.peerUrls));
  const bootstrap =
    configured.kind === "bootstrap"
      ? {
          id: idOf(peerUrls),
          clusterId: deriveClusterId(ids, systemDigests),
          tokenId: deriveTokenId("simulated", systemDigests),
        }
      : undefined;
  const reports = await discover(
    discovery,
    listed.flatMap((row) => row.peerUrls),
  );
  const start = decideEmptyStart(reports, { peerUrls, bootstrap });
  if (start.kind === "join") return start;
  if (start.kind === "configured" && configured.kind === "bootstrap") return configured;
  throw new Error(`an empty member cannot start: ${start.kind}`);
}

const QUERY_MS = 5;

/** `PeerQuery` for a process on `host`, which need not listen yet. */
export async function queryPeers(
  network: SimulatedNetwork,
  host: string,
  process: SimulatedProcess,
  urls: readonly string[],
): Promise<PeerReport[]> {
  await process.sleep(QUERY_MS);
  return urls.flatMap((url) => {
    const target = network.listener([url]);
    if (target === undefined || target.process.isPaused || network.isCut(host, target.host))
      return [];
    const report = target.handler.report();
    return report.members.length === 0 ? [] : [report];
  });
}

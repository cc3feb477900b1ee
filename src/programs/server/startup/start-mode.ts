/**
 * Decides how a member without a WAL enters its cluster. It rejoins a running cluster that knows
 * its peer URLs. Otherwise it bootstraps or joins, as its flags say. Where etcd has the same error,
 * the message is copied from etcd.
 */
import { ctlLine, errorText, scaledTimeoutMs, sharesUrl } from "#base";
import { deriveCluster, deriveTokenId, formatId } from "#datadir";
import { discover, type Discovery } from "#member";
import { fetchCluster, fetchDowngradeEnabled, fetchVersions, fetchPeerReports } from "#peer";
import type { Digests, HttpClient, Logger } from "#io";
import { holdingTimers } from "#host";
import type { PeerMember, PeerReport } from "#peer-api";
import { REPLICAS_MAX } from "#quorum";
import {
  areQuorum,
  bestReport,
  decideEmptyStart,
  type EmptyStart,
  type EmptyStartFacts,
  type JoinMode,
  type StartMode,
} from "#recovery";
import { waitForCallers } from "#supervisor";
import { ConfigError } from "../config/config-error.ts";
import type { ServerConfig } from "../config/config.ts";
import { checkInitialCluster } from "../config/bootstrap-checks.ts";
import { MINOR_VERSIONS } from "../config/versions.ts";
import { differenceOf, type Resolve } from "../config/same-urls.ts";

/** The timeout for querying a peer during startup, at the default election timeout. */
const QUERY_MS_MAX = 500;
const LOCAL_URL = /^(unixs?:|https?:\/\/(localhost|127\.[\d.]+|\[::1\]):)/;
/** How many logged query errors are remembered. Beyond that, they may be logged again. */
const LOGGED_FAILURES_MAX = 256;
const MEMBERS_MS_MAX = 5_000;
/** The oldest etcd 3.x that can be a peer. Older versions crash on entries that Holdfast writes. */
const ETCD_MINOR_MIN = 5;

export interface StartModeParts {
  readonly config: Pick<
    ServerConfig,
    | "name"
    | "dataDirectory"
    | "advertisePeerUrls"
    | "initialCluster"
    | "initialClusterState"
    | "clusterToken"
    | "minorVersion"
  > & {
    readonly flags: Pick<
      ServerConfig["flags"],
      "max-learners" | "election-timeout" | "replica" | "compat"
    >;
  };
  readonly http: HttpClient;
  /** The peer URLs of members that have called this one. */
  readonly callers: () => readonly string[];
  readonly digests: Digests;
  readonly resolve: Resolve;
  readonly logger: Logger;
}

export function discoveryOf(
  parts: Pick<StartModeParts, "callers" | "config" | "http"> & {
    readonly logger: Pick<Logger, "info">;
  },
): Discovery {
  const { config, http, callers, logger } = parts;
  const listed = config.initialCluster.find(({ name }) => name === config.name)?.peerUrls ?? [];
  const timeoutMs = scaledTimeoutMs(QUERY_MS_MAX, config.flags["election-timeout"]);
  // Peers are queried repeatedly, so log each error of a URL only once.
  const logged = new Set<string>();
  const onFailure = (url: string, thrown: unknown): void => {
    const error = errorText(thrown);
    const key = `${url} ${error}`;
    if (logged.has(key)) return;
    if (logged.size >= LOGGED_FAILURES_MAX) logged.clear();
    logged.add(key);
    logger.info("cannot query a peer", { url, error });
  };
  return {
    peerUrls: [...new Set([...config.advertisePeerUrls, ...listed])],
    hints: () => [...otherUrls(config), ...callers()],
    queryPeers: (urls) => fetchPeerReports({ http, timeoutMs }, urls, onFailure),
  };
}

/**
 * Looks for an existing cluster for a member without data, by querying the peers in its flags and
 * those that have dialed it. Rejects with ConfigError.
 */
export async function queryForEmptyStart(parts: StartModeParts): Promise<EmptyStartFacts> {
  const { config, resolve } = parts;
  await checkInitialCluster(config, resolve);
  const isNew = config.initialClusterState === "new";
  const discovery = discoveryOf(parts);
  const { peerUrls } = discovery;
  const bootstrap = isNew ? bootstrapIds(parts) : undefined;
  let reports = await discover(discovery);
  // If no cluster was found, wait for an existing cluster to connect to this address. Without the
  // wait, a member whose flags list no peers would serve an empty store, and a joining member would
  // fail. A single member on a loopback address skips the wait; if it does have a cluster,
  // incarnation-monitor.ts detects that later.
  const isAlone =
    config.initialCluster.length === 1 && !peerUrls.every((url) => LOCAL_URL.test(url));
  if (reports.length === 0 && (isAlone || !isNew)) {
    await waitForCallers(holdingTimers, config.flags["election-timeout"]);
    reports = await discover({ ...discovery, hints: parts.callers });
  }
  // An unrelated cluster may have used this address, so keep only the clusters that match by ID,
  // peer URL or member name.
  const listed = otherUrls(config);
  // Recognize this member by name too: after a restore or recovery, the IDs differ from those that
  // a single member derives from its flags.
  const isOwnRow = (row: PeerMember): boolean =>
    row.name === config.name && (!isNew || sharesUrl(row.peerUrls, peerUrls));
  const related = reports.filter(
    ({ clusterId, members }) =>
      clusterId === bootstrap?.clusterId ||
      members.some(({ id }) => id === bootstrap?.id) ||
      members.some((row) => sharesUrl(row.peerUrls, listed)) ||
      members.some(isOwnRow),
  );
  return { related, bootstrap };
}

/**
 * Whether this member's cluster already exists with a leader or a quorum. If so, the member must
 * not create a new one.
 */
export async function findsLiveCluster(parts: StartModeParts): Promise<boolean> {
  await waitForCallers(holdingTimers, parts.config.flags["election-timeout"]);
  const { related, bootstrap } = await queryForEmptyStart(parts);
  const live = related.filter(
    ({ leader, clusterId }) =>
      leader !== 0n || areQuorum(related.filter((other) => other.clusterId === clusterId)),
  );
  return decideEmptyStart(live, { ...discoveryOf(parts), bootstrap }).kind !== "configured";
}

/**
 * Turns the decision on how a member without data starts into a StartMode. Rejects with
 * ConfigError.
 */
export async function startModeOf(
  parts: StartModeParts,
  start: EmptyStart,
  related: readonly PeerReport[],
): Promise<StartMode> {
  const { config } = parts;
  const { peerUrls } = discoveryOf(parts);
  const add = (...flags: string[]): string =>
    ctlLine("member add", [config.name], ...flags, `--peer-urls=${peerUrls.join(",")}`);
  switch (start.kind) {
    case "configured":
      if (config.initialClusterState !== "new") return withClusterFacts(await join(parts), related);
      if (config.flags.replica) {
        throw new ConfigError(
          `a replica cannot create a cluster; run ${add("--learner")}, ` +
            "and start it with the flags that this prints",
        );
      }
      warnOfOtherCluster(parts, related, bootstrapIds(parts).clusterId);
      return { kind: "bootstrap", members: config.initialCluster };
    case "join":
      return withClusterFacts(start, related);
    case "awaited":
      throw new ConfigError(
        `cluster ${formatId(start.report.clusterId)} holds restored data and is waiting for ` +
          `${config.name}, but its members were started with another --initial-cluster-token; to ` +
          "join it, use their token or --initial-cluster-state=existing; to bootstrap an empty " +
          "cluster instead, stop its members first",
      );
    case "removed":
      throw new ConfigError(
        `${config.name} was removed from cluster ${formatId(start.report.clusterId)}, which is ` +
          `running; to add it again, run ${add()} and restart it`,
      );
    case "succeeded":
      throw new ConfigError(
        "a peer of --initial-cluster runs the recovered or restored cluster " +
          `${formatId(start.report.clusterId)}, which does not have ${config.name}; to add it, ` +
          `run ${add("--learner")} and restart it; to bootstrap an empty cluster instead, stop ` +
          "that peer first",
      );
    case "bootstrapped":
      throw new ConfigError(
        `member ${formatId(start.row.id)} has already been bootstrapped: its data is not in ` +
          `${config.dataDirectory}; put the data directory back, or replace the member (etcdctl ` +
          "member remove, member add) and start it with --initial-cluster-state=existing",
      );
  }
}

/** Adds the facts from the members' reports that a joining member needs at its first start. */
function withClusterFacts(mode: JoinMode, all: readonly PeerReport[]): JoinMode {
  const reports = all.filter(({ clusterId }) => clusterId === mode.clusterId);
  const origin = mode.origin ?? bestReport(reports)?.origin;
  const kept = reports.flatMap(({ keptMinorVersion }) => keptMinorVersion ?? []);
  return {
    ...mode,
    ...(origin && { origin }),
    ...(kept.length > 0 && { keptMinorVersion: Math.min(...kept) }),
  };
}

function warnOfOtherCluster(
  { logger }: StartModeParts,
  reports: readonly PeerReport[],
  ownId: bigint | undefined,
): void {
  const other = reports.find(({ clusterId }) => clusterId !== ownId);
  if (other === undefined) return;
  logger.warn(
    "another cluster is running at the listed peer URLs; not joining it, because " +
      "--initial-cluster-token or --initial-cluster differs from its members'",
    { "other-cluster-id": formatId(other.clusterId) },
  );
}

function bootstrapIds({
  config,
  digests,
}: StartModeParts): NonNullable<EmptyStartFacts["bootstrap"]> {
  const { clusterId, own } = deriveCluster(config.initialCluster, { ...config, digests });
  return { clusterId, id: own?.id ?? 0n, tokenId: deriveTokenId(config.clusterToken, digests) };
}

function otherUrls(config: StartModeParts["config"]): string[] {
  return config.initialCluster
    .filter(({ name }) => name !== config.name)
    .flatMap(({ peerUrls }) => peerUrls)
    .sort();
}

async function join(parts: StartModeParts): Promise<JoinMode> {
  const { config, logger } = parts;
  const urls = otherUrls(config);
  const what =
    "cannot fetch cluster info from peer urls: could not retrieve cluster information from the " +
    "given URLs";
  if (urls.length === 0) {
    throw new ConfigError(`${what} (--initial-cluster names no other member)`);
  }
  const { clusterId, members, id } = await findOwnEntry(parts, urls, what);
  const minor = await checkVersions(parts, members, id);
  const all = members.filter(({ isLearner }) => isLearner);
  const replicas = all.filter(({ isReplica }) => isReplica === true);
  const learners = all.length - Math.min(replicas.length, REPLICAS_MAX);
  if (learners > config.flags["max-learners"]) {
    throw new ConfigError(
      `membership: too many learner members in cluster (${learners}, and --max-learners is ` +
        `${config.flags["max-learners"]} here; give all members the same)`,
    );
  }
  logger.info("joining a cluster", {
    "local-member-id": formatId(id),
    "cluster-id": formatId(clusterId),
    members: members.length,
  });
  const kept = minor === config.minorVersion ? {} : { keptMinorVersion: minor };
  return { kind: "join", clusterId, id, members, ...kept };
}

/** Asks the peers in turn until one has the configured members, since a peer's list may be old. */
async function findOwnEntry(
  parts: StartModeParts,
  urls: readonly string[],
  what: string,
): Promise<Pick<JoinMode, "clusterId" | "members" | "id">> {
  const options = { http: parts.http, timeoutMs: MEMBERS_MS_MAX };
  const failures: string[] = [];
  let mismatch: ConfigError | undefined;
  for (const url of urls) {
    try {
      const { clusterId, members } = await fetchCluster(options, [url]);
      return { clusterId, members, id: await match(parts, members, clusterId) };
    } catch (error) {
      if (error instanceof ConfigError) mismatch ??= error;
      else failures.push(errorText(error));
    }
  }
  throw mismatch ?? new ConfigError(`${what} (${failures.join("; ")})`);
}

/** Matches the cluster's members to --initial-cluster by peer URL. Returns this member's ID. */
async function match(
  { config, resolve }: StartModeParts,
  members: readonly PeerMember[],
  clusterId: bigint,
): Promise<bigint> {
  const wrong = (reason: string): ConfigError =>
    new ConfigError(
      `error validating peerURLs ${shownCluster(clusterId, members)}: ${reason}; ` +
        "--initial-cluster must list exactly the members that the cluster has now, this one " +
        "included (run member add before starting it)",
    );
  if (members.length !== config.initialCluster.length) throw wrong("member count is unequal");
  let mine: bigint | undefined;
  for (const member of members) {
    let last = "";
    let name: string | undefined;
    for (const configured of config.initialCluster) {
      const difference = await differenceOf(member.peerUrls, configured.peerUrls, resolve);
      if (difference === undefined) name = configured.name;
      if (difference === undefined) break;
      last = difference;
    }
    if (name === undefined) {
      throw wrong(
        `PeerURLs: no match found for existing member (${formatId(member.id)}, ` +
          `[${member.peerUrls.join(" ")}]), last resolver error (${last})`,
      );
    }
    if (name === config.name) mine = member.id;
  }
  if (mine === undefined)
    throw wrong(`no member of the cluster has the peer URLs of ${config.name}`);
  return mine;
}

function shownCluster(clusterId: bigint, members: readonly PeerMember[]): string {
  const rows = members.map(
    ({ id, peerUrls, name, clientUrls, isLearner }) =>
      `&{ID:${formatId(id)} RaftAttributes:{PeerURLs:[${peerUrls.join(" ")}] ` +
      `IsLearner:${isLearner}} Attributes:{Name:${name} ClientURLs:[${clientUrls.join(" ")}]}}`,
  );
  return `{ClusterID:${formatId(clusterId)} Members:[${rows.join(" ")}] RemovedMemberIDs:[]}`;
}

/**
 * Returns the minor version to join as, which must be compatible with the cluster version (PV-03,
 * PV-04). Without --compat, a member adopts the version of a newer cluster.
 */
async function checkVersions(
  parts: StartModeParts,
  members: readonly PeerMember[],
  id: bigint,
): Promise<number> {
  const { config, logger } = parts;
  const others = members.filter((member) => member.id !== id);
  const options = { http: parts.http, timeoutMs: MEMBERS_MS_MAX };
  const isDowngrading = others.map((member) =>
    ofFirstUrl(member, (url) => fetchDowngradeEnabled(options, url)),
  );
  const failures: string[] = [];
  const versions = await Promise.all(
    others.map((member) => ofFirstUrl(member, (url) => fetchVersions(options, url), failures)),
  );
  const old = versions.find((version) => version?.isEtcd && isOld(version.server));
  if (old !== undefined) {
    throw new ConfigError(
      `the cluster has members of etcd ${old.server}, which would crash on Holdfast's entries; ` +
        `upgrade them to 3.${ETCD_MINOR_MIN} first, or start a new cluster from a snapshot ` +
        "(holdfast utl snapshot restore)",
    );
  }
  const minors = versions.map((version) => minorOfCluster(version?.cluster));
  const adoptable = config.flags.compat === "" ? MINOR_VERSIONS : [];
  // During a downgrade, a member one minor version below the cluster may join.
  const slack = (await Promise.all(isDowngrading)).includes(true) ? 1 : 0;
  const needed = adoptable.filter((minor) => minors.includes(minor + slack));
  const own = Math.max(config.minorVersion, ...needed);
  const minorMax = own + slack;
  const refused: string[] = [];
  for (const [position, minor] of minors.entries()) {
    if (minor === undefined || minor <= minorMax) continue;
    refused.push(`3.${minor}.0`);
    logger.warn("cluster version of remote member is not compatible", {
      "remote-member-id": formatId(others[position]?.id ?? 0n),
      "remote-member-cluster-version": `3.${minor}.0`,
      "maximum-cluster-version-supported": `3.${minorMax}.0`,
    });
  }
  if (refused.length === 0 && minors.some((minor) => minor !== undefined)) return own;
  const seen = failures.length === 0 ? "" : ` (${failures.join("; ")})`;
  const reason =
    refused.length > 0
      ? `the cluster has version ${refused.join(", ")}, but this member has ` +
        `3.${config.minorVersion}.0; raise --compat to the cluster's version`
      : `no member reported the cluster version${seen}`;
  throw new ConfigError(`incompatible with current running cluster: ${reason}`);
}

function minorOfCluster(version = ""): number | undefined {
  const minor = /^3\.(\d+)\.\d+$/.exec(version)?.[1];
  return minor === undefined ? undefined : Number(minor);
}

function isOld(server: string): boolean {
  return Number(/^3\.(\d+)\./.exec(server)?.[1]) < ETCD_MINOR_MIN;
}

/** The first answer at any of the member's URLs. Appends the errors before it to `failures`. */
async function ofFirstUrl<T>(
  { peerUrls }: PeerMember,
  ask: (url: string) => Promise<T>,
  failures: string[] = [],
): Promise<T | undefined> {
  for (const url of peerUrls) {
    try {
      return await ask(url);
    } catch (error) {
      // Another URL of the same member may answer.
      failures.push(`${url}: ${errorText(error)}`);
    }
  }
  return undefined;
}

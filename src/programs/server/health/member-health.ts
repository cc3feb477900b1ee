/** Serves a running member's health report to the other hosts, and polls them for theirs. */
import { type AgentState, assess, type ClusterReport } from "#assessment";
import type { Audit } from "#audit";
import { peerAddressOf, scaledTimeoutMs } from "#base";
import { DataDirectoryError, formatId, pathsOf } from "#datadir";
import {
  Collector,
  Exchange,
  isSameIncarnation,
  type KnownStandby,
  type RelayedClient,
  type Reporter,
  relayedRoutes,
  reportRoutes,
} from "#exchange";
import { hostDisk, systemClock, systemTimers } from "#host";
import { type Logger, waitAtMost } from "#io";
import { type AuthSettings, retentionIn } from "#member";
import { MemberStateReader, clusterReportRoute } from "#metrics-and-probes";
import { releaseText } from "#peer-api";
import { diagnose, type Finding } from "#runbook";
import { alarmName } from "#wire";
import { FLAG_BY_NAME } from "../config/flag-table.ts";
import { peerSecretUseOf } from "../config/tls-config.ts";
import { HOLDFAST_VERSION, serverVersionOf } from "../config/versions.ts";
import type { Feature } from "../parts/feature.ts";
import type { Bound, Running } from "../parts/needs.ts";
import { healthMetrics } from "../metrics/health-metrics.ts";
import { BackupDirectory } from "./backup-directory.ts";
import type { InEffect } from "./fingerprints.ts";
import { HostReporter, type RoleState } from "./host-reporter.ts";
import { refusalOfRelayed } from "./relayed-clients.ts";
import { SharedRevocations } from "./revocations.ts";
import { TokenKey } from "./token-key.ts";
import { retentionOfVoters } from "./voters-compaction.ts";

const REQUEST_TIMEOUT_MS = 5_000;
/** How long shutdown waits for the certificate revocations to be saved. */
const CLOSE_MS = 500;
/** A report waits this long for the key of --auth-token to be read. */
const KEY_WAIT_MS = 200;

const PROCESS = { startSeconds: performance.timeOrigin / 1000, release: HOLDFAST_VERSION };

/** The parts of health reporting that are set up before the member opens. */
export interface PreparedHealth {
  readonly host: InEffect;
  readonly standbys: () => readonly KnownStandby[];
  readonly agentState?: (() => AgentState) | undefined;
  readonly revocations: SharedRevocations;
  /** Called to end the process if the member's data files are gone and another member leads. */
  readonly onFatal: (error: Error) => void;
  readonly logger: Logger;
}

interface MemberHealthOptions extends Running, PreparedHealth {
  readonly audit: Audit | undefined;
  /** The findings of all features of the server. */
  readonly findings: (isRoot: boolean) => readonly Finding[];
}

type StartingHost = Bound &
  Pick<PreparedHealth, "standbys" | "agentState" | "onFatal"> & { readonly auth: AuthSettings };

/** Loads the saved revocations of other hosts, which are enforced from then on. */
export async function prepareHealth(starting: StartingHost): Promise<PreparedHealth> {
  const { config, isAgent, ports, peerPorts, auth, standbys, onFatal } = starting;
  const logger = starting.logger.child("health");
  const tls = { secret: peerPorts.secret, clientTls: ports.tls, peerTls: peerPorts.tls };
  const path = pathsOf(config.dataDirectory).revocations;
  return {
    host: { config, isAgent, signer: auth.signer, diallingTls: peerPorts.diallingTls, ...tls },
    revocations: await SharedRevocations.open({
      ...tls,
      name: config.name,
      path,
      disk: hostDisk,
      logger,
    }),
    standbys,
    agentState: starting.agentState,
    onFatal,
    logger,
  };
}

/** Starts health reporting, and starts serving Raft and health requests on the peer ports. */
export function startHealth(options: MemberHealthOptions): Feature<Collector> {
  const { member, peers, peerPorts, revocations } = options;
  const health = new MemberHealth(options);
  const trustsCertificates = options.config.flags["client-cert-auth"];
  const page = clusterReportRoute({ member, trustsCertificates }, (waitMs, isRoot) =>
    health.collector.clusterReport(waitMs, isRoot),
  );
  if (peers !== undefined) {
    const routes = reportRoutes(health.reporter, peers.handle);
    const audited = options.audit?.observeHttp(page) ?? page;
    const refusalOf = (client: RelayedClient) =>
      refusalOfRelayed(options.config, options.ports, client);
    peerPorts.open(options.host.isAgent ? relayedRoutes(audited, refusalOf, routes) : routes);
  }
  return {
    service: health.collector,
    close: { stage: "member", run: () => health.close() },
    findings: (isRoot) => [...member.files.findings(), ...revocations.findings(isRoot)],
    metrics: healthMetrics(() => health.clusterFindings),
  };
}

export function openExchange(
  { config, member, peerPorts }: Running,
  shared: SharedRevocations,
  timeoutMs: number,
): Exchange {
  return new Exchange({
    clusterId: formatId(member.clusterId),
    http: peerPorts.http,
    clock: systemClock,
    timeoutMs: scaledTimeoutMs(timeoutMs, config.flags["election-timeout"]),
    onReport: async (health, sender) => {
      if (isSameIncarnation(health, member)) await shared.learn(health.revocations, sender);
    },
  });
}

class MemberHealth {
  readonly reporter: Reporter;
  readonly collector: Collector;
  /** The findings from the last periodic poll of all hosts. Undefined before the first poll. */
  clusterFindings: readonly Finding[] | undefined;
  readonly #options: MemberHealthOptions;
  readonly #tokenKey: TokenKey;
  readonly #backups: BackupDirectory;
  readonly #exchange: Exchange;
  #wasLost = false;

  constructor(options: MemberHealthOptions) {
    this.#options = options;
    const { host, place, member, standbys, peers, revocations, logger } = options;
    this.#tokenKey = new TokenKey(host.config);
    this.#backups = new BackupDirectory(host.config.flags["backup-location"]);
    const electionTimeoutMs = host.config.flags["election-timeout"];
    const serverVersion = serverVersionOf(host.config.minorVersion);
    const timers = systemTimers;
    const state = new MemberStateReader({
      member,
      timers,
      serverVersion,
      electionTimeoutMs,
      peers: () => peers?.metrics() ?? [],
    });
    const clusterId = (): string => formatId(member.clusterId);
    const role = (): Promise<RoleState> => this.#roleState(state);
    this.reporter = new HostReporter({ host, place, revocations, clusterId, role });
    this.#exchange = openExchange(options, revocations, REQUEST_TIMEOUT_MS);
    this.collector = new Collector({
      id: formatId(member.id),
      own: () => this.reporter.report(),
      members: () =>
        member.members().map((row) => {
          const release = member.negotiation.releaseOf(row.id);
          const known = { zone: release?.zone, release: release && releaseText(release) };
          const { name, peerUrls, clientUrls, isLearner } = row;
          const role = { isLearner, ...(member.replica.has(row.id) && { isReplica: true }) };
          return { id: formatId(row.id), name, peerUrls, clientUrls, ...role, ...known };
        }),
      standbys,
      findingsOf: ({ name, peerUrls }, isRoot) => revocations.findingsOf(name, peerUrls, isRoot),
      alarms: () =>
        member.alarms().map((row) => ({
          ...row,
          memberId: formatId(row.memberId),
          alarm: alarmName(row.alarm),
        })),
      exchange: this.#exchange,
      onRound: (clusterReport) => this.#onRound(clusterReport),
      clock: systemClock,
      timers,
      logger,
    });
    void member.published.then(() => this.collector.round());
  }

  async close(): Promise<void> {
    this.collector.close();
    await waitAtMost(systemTimers, CLOSE_MS, this.#options.revocations.saved());
  }

  async #roleState(state: MemberStateReader): Promise<RoleState> {
    const { member, findings } = this.#options;
    const backupDirectory = this.#backups.read(member.incarnation);
    await waitAtMost(systemTimers, KEY_WAIT_MS, this.#tokenKey.refresh());
    const { failure } = this.#tokenKey;
    const ofKey = failure ? [diagnose("token-key-unusable", { name: member.name, failure })] : [];
    return {
      member: {
        ...(await state.read()),
        peerUrls: advertisedPeerUrls(this.#options),
        process: PROCESS,
      },
      agent: this.#options.agentState?.(),
      incarnation: member.incarnation,
      retention: retentionIn(member.compaction.mode),
      backupDirectory: await backupDirectory,
      faults: member.faults(),
      findings: (isRoot) => [...findings(isRoot), ...member.findings(isRoot), ...ofKey],
    };
  }

  #inheritCompaction({ members }: ClusterReport): void {
    const { id, compaction } = this.#options.member;
    const voters = members.filter(({ isLearner }) => !isLearner);
    const others = voters.filter((voter) => voter.id !== formatId(id));
    const retention = retentionOfVoters(
      others.map(
        ({ report, peerUrls }) => report && this.#exchange.lastReportOf(peerUrls)?.settings,
      ),
      { ...compaction, isVoter: others.length < voters.length },
    );
    if (retention !== undefined) compaction.inherit(retention);
  }

  #onRound(clusterReport: ClusterReport): void {
    const { member, standbys, revocations, onFatal } = this.#options;
    this.clusterFindings = assess(clusterReport).findings;
    revocations.endRound(member.leader !== 0n);
    revocations.setHosts([...clusterReport.members, ...standbys()].map(({ peerUrls }) => peerUrls));
    this.#inheritCompaction(clusterReport);
    const self = formatId(member.id);
    // If this member has lost its data files, exit, but only if another member is leader. Wait one
    // polling round first, to give the other members time to notice if they lost their files too.
    const isReplaceable =
      this.#wasLost &&
      clusterReport.members.some(({ report }) => (report?.member?.status?.leader ?? self) !== self);
    this.#wasLost = member.files.isLost;
    if (!isReplaceable) return;
    const text = "the data directory was deleted, moved or replaced while the member ran";
    onFatal(new DataDirectoryError(`${text}; start it again, and it rejoins the cluster`));
  }
}

/** The advertised peer URLs, or undefined if they should not be compared with the member list. */
function advertisedPeerUrls({ host, member }: MemberHealthOptions): readonly string[] | undefined {
  const { config, isAgent } = host;
  const urls = config.advertisePeerUrls;
  // Skip the comparison if the flag has its default, since it is needed only at the first start.
  // Skip it in a fleet too, where agents keep the member list up to date.
  const isDefault = urls.join() === FLAG_BY_NAME.get("initial-advertise-peer-urls")?.default;
  if (isAgent || isDefault) return undefined;
  const listed = member.members().find(({ id }) => id === member.id)?.peerUrls ?? [];
  const addresses = (all: readonly string[]): string => all.map(peerAddressOf).sort().join();
  // Also skip it if only the scheme differs and the cluster secret is in use: the member then
  // updates its URLs in the member list by itself.
  const isFollowing =
    peerSecretUseOf(config) !== undefined && addresses(listed) === addresses(urls);
  return isFollowing ? undefined : urls;
}

/**
 * Starts a member in this process when the agent asks for one. While the host is a standby, which
 * runs no member, it answers health and status requests on the client ports instead.
 */
import { openStoreReadOnly } from "#backend";
import { Relay, reportRoutes } from "#exchange";
import {
  type Agent,
  clientRoutes,
  fleetMetrics,
  type FoundBackups,
  type HostedMember,
  type MemberHost,
  NothingToResume,
  peerRoutes,
  RestoreWithdrawn,
  standbyRoutes,
  type Start,
} from "#fleet";
import { withLocation } from "#backup";
import { inspectStoredWrites, isRestoreUnfinished, pathsOf } from "#datadir";
import { withAccessControl } from "#gateway";
import { hostDisk, keptChainOf, systemClock, systemEntropy } from "#host";
import type { HttpClient, HttpStreamHandler, Logger } from "#io";
import type { StoredWrites } from "#lineage";
import type { StartMode } from "#recovery";
import type { Finding } from "#runbook";
import { isS3Url } from "#s3/location";
import type { ServerConfig } from "../config/config.ts";
import { HOLDFAST_VERSION, serverVersionOf } from "../config/versions.ts";
import { IdleBucket } from "../health/idle-bucket.ts";
import { placeOf } from "../health/place.ts";
import { StandbyHealth } from "../health/standby-health.ts";
import { TokenKey } from "../health/token-key.ts";
import { bindClientPorts, type ClientPorts } from "../listeners/client-ports.ts";
import type { PeerPorts } from "../listeners/peer-ports.ts";
import { backupAccess } from "../config/backup-access.ts";
import { isSnapshotFile, RestoreFailed } from "../startup/initial-restore.ts";
import { startMember } from "../startup/start-member.ts";
import { BackupProbe } from "./backup-probe.ts";
import { describeBackups, describeSnapshot } from "./describe-backups.ts";
import { ExpectedPods } from "./expected-pods.ts";
import { reasonToHold } from "./first-voters.ts";
import { fleetService } from "./fleet-service.ts";
import { publicHostId } from "./host-id.ts";

export interface ProcessHostOptions {
  readonly config: ServerConfig;
  readonly logger: Logger;
  readonly peerPorts: PeerPorts;
  /**
   * Returns the agent. The agent is created later than this host, but before any of the host's
   * methods is called.
   */
  readonly agent: () => Agent;
  readonly onServing: () => void;
  readonly restart: () => void;
  readonly fail: (error: Error) => void;
}

const NO_MEMBER: HttpStreamHandler = (_request, response) =>
  response.send(503, { "content-type": "text/plain" }, "503 no member runs on this host\n");

export class ProcessHost implements MemberHost {
  readonly restart: () => void;
  readonly fail: (error: Error) => void;
  readonly #options: ProcessHostOptions;
  readonly #expectedPods: ExpectedPods | undefined;
  readonly #backupProbe: BackupProbe;
  readonly #tokenKey: TokenKey;
  #standbyPorts: ClientPorts | undefined;
  #standbyHealth: StandbyHealth | undefined;
  /** The TLS certificates of the most recently bound client ports. */
  #clientTls: ClientPorts["tls"];
  #serving: Promise<void> = Promise.resolve();

  constructor(options: ProcessHostOptions) {
    this.#options = options;
    this.restart = options.restart;
    this.fail = options.fail;
    const { config, logger } = options;
    this.#tokenKey = new TokenKey(config);
    const podsFile = process.env["HOLDFAST_PODS_FILE"];
    if (podsFile) this.#expectedPods = new ExpectedPods(podsFile, logger);
    this.#backupProbe = new BackupProbe({
      clock: systemClock,
      restoreFrom: config.flags["initial-restore-from"],
      location: config.flags["backup-location"],
      isSnapshotFile,
      describe: async (location) =>
        (await isSnapshotFile(location))
          ? describeSnapshot(location)
          : withLocation(location, backupAccess(config, logger), describeBackups),
    });
  }

  /** Resolves when the member that was started last answers clients. */
  get serving(): Promise<void> {
    return this.#serving;
  }

  /** Starts to serve the peer ports: the agent's routes, and `member` for Raft requests. */
  answerPeers(member: HttpStreamHandler = NO_MEMBER): void {
    const { peerPorts, agent } = this.#options;
    peerPorts.open(peerRoutes(agent(), member));
  }

  async startMember(start: Start): Promise<HostedMember> {
    const { logger, onServing } = this.#options;
    const agent = this.#options.agent();
    await this.releaseClientPorts();
    const config = await this.#configFor(start);
    const running = await startMember(config, logger, {
      sharePeerPorts: () => this.#sharePeerPorts(),
      startMode: () => chosenMode(start, config),
      feature: {
        service: {
          routes: (next) => clientRoutes(agent, publicHostId, next),
          services: [fleetService(agent)],
          reasonToHold: (member) => reasonToHold(member, config.flags),
        },
        close: undefined,
        findings: () => [...agent.findings(), ...this.#missingPods()],
        metrics: fleetMetrics(agent),
      },
      standbys: () => agent.overview().standbys(),
      agentState: () => agent.overview().healthState(),
    }).catch((error: unknown) => {
      // If the restore failed and other hosts are reachable, do not exit. Stop offering this host's
      // backups to the fleet instead, because another host may have an intact copy.
      if (!(error instanceof RestoreFailed) || agent.neighborNames.length === 0) throw error;
      logger.error("cannot restore this host's backups", { error: error.message });
      this.#backupProbe.restoreFailed(error.message);
      throw new RestoreWithdrawn();
    });
    this.#clientTls = running.clientTls;
    this.#serving = running.serving.then(onServing);
    return running;
  }

  /**
   * Lends the agent's peer ports to a member. Closing the result closes only the member's outgoing
   * connections, and the agent keeps listening.
   */
  #sharePeerPorts(): PeerPorts {
    const { peerPorts, agent } = this.#options;
    const http = guardedClient(peerPorts.openClient(), agent());
    const close = async (): Promise<void> => {
      this.answerPeers();
      http.close();
    };
    return { ...peerPorts, http, open: (handle) => this.answerPeers(handle), close };
  }

  /**
   * Findings for expected pods that are missing. Only the leader reports them, to avoid repeats.
   */
  #missingPods(): Finding[] {
    const { agent, config } = this.#options;
    if (this.#expectedPods === undefined) return [];
    void this.#expectedPods.refresh();
    const { leader, hosts } = agent().overview().status();
    return leader === config.name ? this.#expectedPods.findings(hosts, placeOf(config, true)) : [];
  }

  /**
   * The member's configuration for this start. The cluster state is "new", which enables
   * --initial-restore-from, only for a bootstrap or to finish an interrupted restore.
   */
  async #configFor(start: Start): Promise<ServerConfig> {
    const { config } = this.#options;
    const isNew =
      start.kind === "bootstrap" || (await isRestoreUnfinished(hostDisk, config.dataDirectory));
    return {
      ...config,
      backup: config.backup && { ...config.backup, hasOneUploader: true },
      initialCluster: [{ name: config.name, peerUrls: config.advertisePeerUrls }],
      initialClusterState: isNew ? "new" : "existing",
      // A random token, so that two bootstraps at the same address get different cluster IDs.
      clusterToken: systemEntropy.bytes(8).toString("hex"),
    };
  }

  async standBy(): Promise<void> {
    if (this.#standbyPorts !== undefined) return;
    const { config, logger, agent, peerPorts } = this.#options;
    // A standby closes HTTP/2 connections before their handshake, so that a gRPC client never
    // considers it ready and sends it a write. Prefer HTTP/1.1, so that monitoring tools that offer
    // both protocols still get a response.
    this.#standbyPorts = await bindClientPorts(config, logger, {
      secret: peerPorts.secret,
      prefersHttp1: true,
    });
    const clusterId = (): string | undefined => agent().report().cluster?.id;
    const ports = this.#standbyPorts;
    this.#clientTls = ports.tls;
    this.#standbyHealth = new StandbyHealth({
      config,
      ports,
      peerPorts,
      clusterId,
      tokenKey: this.#tokenKey,
      neighbors: () => agent().neighborNames,
      agentState: () => agent().overview().healthState(),
      bucket: this.#idleBucket(),
      logger,
    });
    this.answerPeers(reportRoutes(this.#standbyHealth.reporter, NO_MEMBER));
    const { clientListener, metricsListener } = ports;
    const etcdserver = serverVersionOf(config.minorVersion);
    const routes = standbyRoutes(agent(), publicHostId, { etcdserver, holdfast: HOLDFAST_VERSION });
    const { cors: corsOrigins, "host-whitelist": hostWhitelist } = config.flags;
    const relay = new Relay(
      peerPorts.http,
      () => agent().overview().memberUrls(),
      keptChainOf,
      !peerPorts.isUnverified,
    );
    const withHealth = relay.withClusterReport(relay.unlessRefused(routes));
    clientListener.answer(withAccessControl({ corsOrigins, hostWhitelist }, withHealth));
    metricsListener.answer(relay.unlessRefused(routes));
    for (const listener of [clientListener, metricsListener])
      listener.open((connection) => connection.destroy());
  }

  #idleBucket(): IdleBucket | undefined {
    const { config, logger } = this.#options;
    const location = config.flags["backup-location"];
    if (!isS3Url(location)) return undefined;
    return new IdleBucket(
      (use) => withLocation(location, backupAccess(config, logger), ({ store }) => use(store)),
      systemClock,
    );
  }

  get unfitness(): string | undefined {
    return this.#standbyHealth?.unfitness;
  }

  get cannotRestart(): boolean {
    const { secret, tls, diallingTls } = this.#options.peerPorts;
    // Reread the --auth-token key in the background. A later call of this getter sees the result.
    void this.#tokenKey.refresh();
    return [secret, tls, diallingTls, this.#clientTls, this.#tokenKey].some(
      (files) => files?.failure !== undefined,
    );
  }

  async releaseClientPorts(): Promise<void> {
    await this.#standbyHealth?.close();
    this.#standbyHealth = undefined;
    await this.#standbyPorts?.close();
    this.#standbyPorts = undefined;
  }

  readStoredWrites(): Promise<StoredWrites> {
    const { dataDirectory, walDirectory } = this.#options.config;
    return inspectStoredWrites(
      { disk: hostDisk, paths: pathsOf(dataDirectory, walDirectory) },
      (directory) => openStoreReadOnly(directory, "structure"),
    );
  }

  findBackups(): FoundBackups {
    return this.#backupProbe.find();
  }
}

/**
 * Wraps `http` to refuse the peer URLs that the agent may not contact. After this host's address
 * changes, a stored URL is blocked until it has been discovered again through --join.
 */
function guardedClient(http: HttpClient, agent: Agent): HttpClient {
  return {
    request: (request) =>
      agent.mayContact(request.url)
        ? http.request(request)
        : Promise.reject(
            new Error(
              `not connecting to ${request.url}: this host has changed its address, and --join ` +
                "has not led to that URL since; add it to --join if it belongs to this cluster, " +
                "but never if this host is a copy",
            ),
          ),
    close: () => http.close(),
  };
}

function chosenMode(start: Start, { initialCluster }: ServerConfig): StartMode {
  if (start.kind === "resume") throw new NothingToResume();
  return start.kind === "join" ? start : { kind: "bootstrap", members: initialCluster };
}

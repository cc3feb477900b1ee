/**
 * Handles forks and disaster recovery for a member that runs without a fleet agent. It polls the
 * other hosts, lets the #recovery module decide whether this member's data may still be served, and
 * acts on that decision.
 *
 * Where an agent would stop its member, this monitor fences it instead: the member rejects clients,
 * but can still report its health. The member itself detects that it was cloned, and normally also
 * that it was removed.
 */
import { AssertionError, errorText, scaledTimeoutMs } from "#base";
import { asideLabel, formatId, writeRejoin } from "#datadir";
import { holdingTimers, hostDisk, systemClock, systemTimers } from "#host";
import { type Logger, sleep, type Timer } from "#io";
import { permitToDiscard } from "#lineage";
import { storedWritesOf, memberFacts, promised, type RaftMember } from "#member";
import type { PeerCaller } from "#peer-api";
import {
  areInStep,
  areRivals,
  Fence,
  forkFindings,
  hasWrongUrl,
  type HostFacts,
  type Hosts,
  isAt,
  isListedByOtherCluster,
  isUnlisted,
  lineageFields,
  nextSeatStep,
  parseId,
  seatOf,
  sharesUrl,
  SUCCESSION_FIELDS,
  type DataVerdict,
  verdictOn,
} from "#recovery";
import { type Finding, relationsOf } from "#runbook";
import { object, parseAs, string } from "#schema";
import type { ServerConfig } from "../config/config.ts";
import type { PeerFacts } from "./peer-facts.ts";
import type { ReplacedFile } from "./replaced-file.ts";

/** The poll interval, in election timeouts, while all reachable hosts follow the same leader. */
const CALM_TIMEOUTS = 10;
/**
 * How long a newly restored member waits to see whether its old cluster still connects to it. A
 * running cluster dials its members' addresses every 100 ms.
 */
const CALLERS_WAIT_MS = 300;
const RECORD = object({ incarnation: string, ...SUCCESSION_FIELDS });

export interface MonitorOptions {
  readonly config: ServerConfig;
  readonly member: RaftMember;
  readonly peers: PeerFacts;
  readonly replaced: ReplacedFile;
  readonly logger: Logger;
  readonly end: (ending: "removed" | Error) => void;
}

export class RecoveryMonitor {
  readonly member: RaftMember;
  readonly #options: MonitorOptions;
  readonly #fence: Fence;
  readonly #leaving = Promise.withResolvers<() => Promise<void>>();
  #seen: Awaited<ReturnType<PeerFacts["poll"]>> = { others: [], servers: [] };
  /** The latest polling round. The next one is chained to it, so that rounds never overlap. */
  #round: Promise<void> = Promise.resolve();
  #saving: Promise<void> = Promise.resolve();
  #next: { readonly timer: Timer; readonly atMs: number } | undefined;
  /** The registered peer URL at the time when another cluster was first seen to list this host. */
  #suspectUrl: string | undefined;
  #isChanging = false;
  #isClosed = false;

  constructor(options: MonitorOptions) {
    this.#options = options;
    this.member = options.member;
    this.#fence = new Fence(options.config.flags["election-timeout"]);
    options.peers.local = this;
    options.member.onLeaderChange(() => this.wake());
    this.#decide();
  }

  /**
   * Resolves if the cluster has forked and this member must join the other side. The caller must
   * then stop the member, and run the resulting function before it restarts the member.
   */
  get leaving(): Promise<() => Promise<void>> {
    return this.#leaving.promise;
  }

  get isReplaced(): boolean {
    return this.#options.replaced.by !== undefined;
  }

  /**
   * Starts monitoring, and resolves when the member may serve clients. A restored member first
   * checks whether its old cluster still runs. A replica or a sole voter, which can serve without
   * peers, first checks whether another cluster has replaced its own.
   */
  async start(): Promise<void> {
    const { id, members = [], isJustRestored } = this.report().member ?? {};
    const { flags } = this.#options.config;
    const isOnlyVoter =
      flags["force-new-cluster"] || members.every((row) => row.isLearner || row.id === id);
    if (isJustRestored)
      await sleep(holdingTimers, scaledTimeoutMs(CALLERS_WAIT_MS, flags["election-timeout"]));
    else if (!isOnlyVoter && !flags.replica) return void this.refresh();
    await this.refresh();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#options.peers.local = undefined;
    this.#next?.timer.cancel();
    // If the save fails, the polling round that started it logs the error.
    await Promise.allSettled([this.#saving]);
  }

  report(): HostFacts {
    const { config, member: running } = this.#options;
    // Get the incarnation from the member's core, which has it even if the store has been lost.
    const incarnation = running.core.incarnation();
    const json = running.fleet.record();
    const stored = json === undefined ? undefined : parseAs(RECORD, json);
    const own = stored?.incarnation === incarnation ? stored : undefined;
    // This cluster was recovered from the `unsettled` clusters, but nobody has determined whether
    // it replaces them or is a separate copy. Only fleet agents do that. Assume that it replaces
    // them. This is safe for a copy too, because no host of the original cluster polls a copy.
    const predecessors = [...(own?.unsettled ?? []), ...(own?.predecessors ?? [])];
    const { unsettled, copiedFrom, formerUrls } = own ?? {};
    const record = { predecessors, unsettled, copiedFrom, formerUrls };
    const { isPublished } = running.core.lifecycle;
    const member = memberFacts(running, { isPublished, record, others: this.#seen.others });
    // A member without a store knows only the peers that it loaded at startup.
    const known = running.core.recovered.knownPeers.map((row) => ({
      ...row,
      id: formatId(row.id),
    }));
    const listed = member.members.length > 0 ? member.members : known;
    // Report the real address, or a cluster that still lists this host would take it for a copy.
    const isMisplaced =
      running.fleet.beganWithRestore() &&
      hasWrongUrl({ ...member, members: listed }, config.advertisePeerUrls, this.#suspectUrl);
    const members = isMisplaced
      ? listed.map((row) => ({ ...row, peerUrls: config.advertisePeerUrls }))
      : listed;
    return {
      name: config.name,
      peerUrls: members.find(({ id }) => id === member.id)?.peerUrls ?? config.advertisePeerUrls,
      cluster: { id: formatId(running.clusterId), incarnation },
      hasData: true,
      member: { ...member, members },
      ...lineageFields(storedWritesOf(running)),
      replacedBy: this.#options.replaced.by,
      servers: this.#seen.servers,
    };
  }

  hosts(): Hosts {
    return [this.report(), ...this.#seen.others];
  }

  /**
   * Polls the other hosts, then fences, unfences or rejoins this member as needed. Never rejects.
   */
  async refresh(): Promise<void> {
    this.#round = this.#round
      .then(() => this.#poll())
      .catch((error: unknown) => this.#failed(error));
    await this.#round;
  }

  /** Reports a fork, unless the member already reports it as a fault. */
  findings(): Finding[] {
    const isReported = this.#options.member
      .faults()
      .some((fault) => fault.state !== "fenced" && relationsOf(fault).isSplit);
    return isReported ? [] : forkFindings(this.hosts());
  }

  isStranger({ id, incarnation }: PeerCaller): boolean {
    const { member } = this.#options;
    return incarnation !== member.incarnation || member.members().every((row) => row.id !== id);
  }

  /** Keeps polling these hosts, even if they are not in the member list. */
  watch(hosts: readonly HostFacts[]): void {
    for (const { peerUrls } of hosts) this.#options.peers.learn(peerUrls[0]);
  }

  /**
   * This host's actual peer URLs. As in etcd, the flags may be out of date, so the registered URLs
   * are preferred if they lead to this process.
   */
  async peerUrls(): Promise<readonly string[]> {
    const { config, peers } = this.#options;
    const self = this.report();
    if (isAt(self, config.advertisePeerUrls)) return self.peerUrls;
    const checks = await Promise.allSettled(self.peerUrls.map((url) => peers.leadsHere(url)));
    const isListed = checks.some((check) => check.status === "fulfilled" && check.value);
    return isListed ? self.peerUrls : config.advertisePeerUrls;
  }

  wake(timeouts = 0.5): void {
    const delayMs = timeouts * this.#options.config.flags["election-timeout"];
    const atMs = systemClock.monotonicMs() + delayMs;
    if (this.#isClosed || (this.#next !== undefined && this.#next.atMs <= atMs)) return;
    this.#next?.timer.cancel();
    this.#next = { atMs, timer: systemTimers.after(delayMs, () => void this.refresh()) };
  }

  #isUrgent(): boolean {
    const [self, ...others] = this.hosts();
    const isApart = (other: HostFacts): boolean =>
      !areInStep(self, other) && areRivals(self, other);
    return (
      self.member?.leader === undefined || self.member.isFenced === true || others.some(isApart)
    );
  }

  async #poll(): Promise<void> {
    const { config, peers } = this.#options;
    if (this.#isClosed) return;
    this.#next?.timer.cancel();
    this.#next = undefined;
    const wasRecovered = this.report().member?.record?.formerUrls !== undefined;
    const ownUrls = wasRecovered ? await this.peerUrls() : [];
    if (this.#isClosed) return;
    const self = this.report();
    this.#seen = await peers.poll(self, ownUrls, this.#isUrgent());
    if (this.#isClosed) return;
    const urls = config.advertisePeerUrls;
    if (this.#suspectUrl === undefined && isListedByOtherCluster(self, urls, this.#seen.others)) {
      this.#suspectUrl = self.peerUrls.join();
      // A wrong URL may be the leader's, which this round then took for its own.
      if (!sharesUrl(self.peerUrls, this.report().peerUrls)) return await this.#poll();
    }
    const verdict = this.#decide();
    this.wake(this.#isUrgent() ? undefined : CALM_TIMEOUTS);
    // The cluster that an operator is moving this member away from need not list it.
    const isMoving = this.member.core.repair.filter.awaited !== undefined;
    if (verdict.kind === "set-replaced") {
      this.#options.replaced.by = verdict.by;
      this.#decide();
    } else if (verdict.kind === "leave" && verdict.successor !== undefined)
      this.#join(verdict.successor);
    else if (verdict.kind === "run") this.#makeSeat();
    else if (verdict.kind === "stop-removed" && !isMoving && isUnlisted(this.hosts()))
      this.#options.end("removed");
    await (this.#saving = this.#options.replaced.save());
  }

  #decide(): DataVerdict {
    const hosts = this.hosts();
    const verdict = verdictOn(hosts);
    const { by } = this.#options.replaced;
    const replaced =
      by && `\`holdfast disaster\` replaced this member's cluster with cluster ${by.id}`;
    this.member.fleet.fence(
      replaced ?? this.#fence.update(verdict, hosts, systemClock.monotonicMs()),
    );
    return verdict;
  }

  #makeSeat(): void {
    const { config, logger } = this.#options;
    const { fleet } = this.member;
    const step = this.#isChanging ? undefined : nextSeatStep(this.hosts());
    if (step === undefined) return;
    // Do not remove a member that was heard from recently. It may have rejoined since it sent the
    // report on which this step is based.
    if (
      step.kind === "remove" &&
      fleet.silentMs(parseId(step.id)) < config.flags["election-timeout"]
    )
      return;
    logger.info("changing the members for a host that joins the chosen side", step);
    this.#isChanging = true;
    const { peerUrls } = this.report();
    const isRegistered = this.member.members().some((row) => sharesUrl(row.peerUrls, peerUrls));
    void promised((waiter) => {
      // The host that joins must be able to reach this member.
      if (!isRegistered) fleet.setPeerUrls(this.member.id, peerUrls, waiter);
      else if (step.kind === "add") fleet.addLearner(step.peerUrls, waiter);
      else fleet.remove(parseId(step.id), waiter);
    })
      .catch((error: unknown) => this.#failed(error))
      .finally(() => (this.#isChanging = false));
  }

  #join(successor: HostFacts): void {
    const { config, member, logger } = this.#options;
    const seat = seatOf(this.report(), successor);
    if (seat === undefined || successor.cluster === undefined || successor.member === undefined)
      return;
    const note = {
      stage: "moving",
      label: asideLabel(
        systemClock.wallMs(),
        `incarnation-${member.incarnation ?? "unknown"}-disaster`,
      ),
      clusterId: parseId(successor.cluster.id),
      oldId: member.id,
      id: parseId(seat.id),
      members: successor.member.members.map((row) => ({
        ...row,
        id: parseId(row.id),
        ...(row === seat && member.isLearner && { staysLearner: true }),
      })),
    } as const;
    this.#leaving.resolve(async () => {
      // Check again that this member's writes may be discarded. A write that was in flight when the
      // member was fenced may have been logged since the decision.
      const { logged } = member.fleet.writes.all();
      const permit = permitToDiscard(logged, successor.lineage, "allow");
      if (permit === undefined) return;
      await writeRejoin(hostDisk, config.dataDirectory, note, permit, logged);
      logger.warn("moving the data aside to join the side that an operator chose", {
        "member-id": seat.id,
      });
    });
  }

  #failed(error: unknown): void {
    if (error instanceof AssertionError) return this.#options.end(error);
    this.#options.logger.warn("a step of the recovery failed", { error: errorText(error) });
  }
}

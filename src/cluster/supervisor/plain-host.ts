/**
 * A host whose member runs without a fleet agent. It describes that member, polls the other hosts
 * for the supervisor, and carries out its steps. All I/O is injected.
 *
 * Where an agent would stop its member, this one is fenced instead: it rejects clients, but can
 * still report its health.
 */
import { assert, sharesUrl } from "#base";
import { asideLabel, formatId, type Rejoin, writeRejoin } from "#datadir";
import type { Disk, Timer, Timers } from "#io";
import { type Lineage, type Permit, permitToDiscard, type StoredWrites } from "#lineage";
import { findNewRegistration, storedWritesOf, memberFacts, type RaftMember } from "#member";
import type { PeerCaller } from "#peer-api";
import {
  areInStep,
  areRivals,
  hasWrongUrl,
  type HostFacts,
  type Hosts,
  isAt,
  isListedByOtherCluster,
  isRestored,
  lineageFields,
  memberUrlsOf,
  parseId,
  seatOf,
  SUCCESSION_FIELDS,
} from "#recovery";
import type { Finding } from "#runbook";
import { object, parseAs, string } from "#schema";
import { type PeerDirectory, waitForCallers } from "./directory.ts";
import type { ReplacedFile } from "./replaced-file.ts";
import { type SupervisedHost, Supervisor, type SupervisorOptions } from "./supervisor.ts";
import type { WaitFile } from "./wait-file.ts";

/** The poll interval, in election timeouts, while all reachable hosts follow the same leader. */
const CALM_TIMEOUTS = 10;
const RECORD = object({ incarnation: string, ...SUCCESSION_FIELDS });

export interface PlainHostOptions extends SupervisorOptions {
  readonly name: string;
  /** The peer URLs in the flags. */
  readonly advertisedUrls: readonly string[];
  /** The peer URLs in --initial-cluster. */
  readonly listedUrls: readonly string[];
  readonly dataDirectory: string;
  /** Whether the member may serve without a peer, whatever its member list says so far. */
  readonly servesAlone: boolean;
  readonly member: RaftMember;
  readonly directory: PeerDirectory;
  readonly replaced: ReplacedFile;
  readonly waitFile: WaitFile;
  readonly disk: Disk;
  /** Timers that keep the process alive, for a wait during its start. */
  readonly holdingTimers: Timers;
  readonly end: (ending: "removed" | Error) => void;
}

export class PlainHost {
  readonly member: RaftMember;
  readonly #options: PlainHostOptions;
  readonly #supervisor: Supervisor;
  readonly #leaving = Promise.withResolvers<() => Promise<void>>();
  /** The latest polling round. The next one is chained to it, so that rounds never overlap. */
  #round: Promise<void> = Promise.resolve();
  #saving: Promise<void> = Promise.resolve();
  #next: { readonly timer: Timer; readonly atMs: number } | undefined;
  /** The registered peer URL at the time when another cluster was first seen to list this host. */
  #suspectUrl: string | undefined;
  #isClosed = false;

  constructor(options: PlainHostOptions) {
    this.#options = options;
    this.member = options.member;
    this.#supervisor = new Supervisor(this.#supervised(), options);
    options.directory.local = this;
    options.member.onLeaderChange(() => this.wake());
    this.#supervisor.attach(options.member, options.waitFile);
  }

  /**
   * Resolves if this member must move its data aside and join under a new ID. The caller must
   * then stop the member, and run the resulting function before it restarts the member.
   */
  get leaving(): Promise<() => Promise<void>> {
    return this.#leaving.promise;
  }

  /**
   * Call it when the member has learned of its removal. Resolves to whether the host rejoins under
   * a new ID, in which case `leaving` resolves too.
   */
  async rejoinsAfterRemoval(): Promise<boolean> {
    const { member, replaced, clock } = this.#options;
    const isStarting = !member.core.lifecycle.isPublished;
    // The side that an operator has chosen first removes a member, and then adds its host again.
    await this.refresh();
    if (replaced.by !== undefined) return true;
    const plan = isStarting ? await findNewRegistration(member, clock.wallMs()) : undefined;
    if (plan === undefined) return false;
    const why = "this member was removed and added again; moving its data aside and rejoining";
    this.#leave(plan.note, "committed", () => plan.permit, why);
    return true;
  }

  /**
   * Starts monitoring, and resolves when the member may serve clients. A restored or recovered
   * member first checks whether its old cluster still runs. A replica or a sole voter, which can
   * serve without peers, first checks whether another cluster has replaced its own.
   */
  async start(): Promise<void> {
    const { holdingTimers, electionTimeoutMs, servesAlone } = this.#options;
    const { member, lineage } = this.report();
    const { id, members = [], isJustRestored } = member ?? {};
    const isOnlyVoter = members.every((row) => row.isLearner || row.id === id);
    if (
      isJustRestored ||
      (member?.isRestored && isOnlyVoter && lineage?.spans.at(-1)?.writes === 0)
    )
      await waitForCallers(holdingTimers, electionTimeoutMs);
    else if (!isOnlyVoter && !servesAlone) return void this.refresh();
    await this.refresh();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#supervisor.detach();
    this.#options.directory.local = undefined;
    this.#next?.timer.cancel();
    // If the save fails, the polling round that started it logs the error.
    await Promise.allSettled([this.#saving]);
  }

  report(): HostFacts {
    const { name, advertisedUrls, directory, member: running } = this.#options;
    // Get the incarnation from the member's core, which has it even if the store has been lost.
    const incarnation = running.core.incarnation();
    const json = running.fleet.record();
    const stored = json === undefined ? undefined : parseAs(RECORD, json);
    const own = stored?.incarnation === incarnation ? stored : undefined;
    // This cluster was recovered from the `unsettled` clusters, but nobody has determined whether
    // it replaces them or is a separate copy. Only fleet agents do that. Assume that it replaces
    // them. This is safe for a copy too, because no host of the original cluster polls a copy.
    const predecessors = [...(own?.unsettled ?? []), ...(own?.predecessors ?? [])];
    const { unsettled, copiedFrom, formerUrls, isFromBackup, chosenOver } = own ?? {};
    const record = { predecessors, unsettled, copiedFrom, formerUrls, isFromBackup, chosenOver };
    const { isPublished } = running.core.lifecycle;
    const { isIncumbent } = this.#supervisor;
    const others = directory.others();
    const member = memberFacts(running, { isPublished, isIncumbent, record, others });
    // A member without a store knows only the peers that it loaded at startup.
    const known = running.core.recovered.knownPeers.map((row) => ({
      ...row,
      id: formatId(row.id),
    }));
    const listed = member.members.length > 0 ? member.members : known;
    // Report the real address, or a cluster that still lists this host would take it for a copy.
    const isMisplaced =
      running.fleet.beganWithRestore() &&
      hasWrongUrl({ ...member, members: listed }, advertisedUrls, this.#suspectUrl);
    const members = isMisplaced
      ? listed.map((row) => ({ ...row, peerUrls: advertisedUrls }))
      : listed;
    return {
      name,
      peerUrls: members.find(({ id }) => id === member.id)?.peerUrls ?? advertisedUrls,
      cluster: { id: formatId(running.clusterId), incarnation },
      hasData: true,
      dataDirectory: this.#options.dataDirectory,
      member: { ...member, members },
      ...lineageFields(storedWritesOf(running)),
      replacedBy: this.#options.replaced.by,
      waitsFor: this.#supervisor.waitsFor,
      listedUrls: this.#options.listedUrls,
      servers: directory.servers(),
    };
  }

  hosts(): Hosts {
    return [this.report(), ...this.#options.directory.others()];
  }

  /** Polls the other hosts, and returns their facts and this host's, with its actual peer URLs. */
  async freshHosts(): Promise<Hosts> {
    const peerUrls = await this.#peerUrls();
    await this.refresh();
    const [self, ...others] = await this.#supervisor.settledHosts();
    return [{ ...self, peerUrls }, ...others];
  }

  /**
   * Polls the other hosts, then fences, unfences or rejoins this member as needed. Never rejects.
   */
  async refresh(): Promise<void> {
    this.#round = this.#round
      .then(() => this.#poll())
      .catch((error: unknown) => this.#supervisor.failed(error));
    await this.#round;
  }

  errorAt(url: string): string | undefined {
    return this.#options.directory.errorAt(url);
  }

  findings(): Finding[] {
    return this.#supervisor.findings();
  }

  isStranger({ id, incarnation }: PeerCaller): boolean {
    const { member } = this.#options;
    return incarnation !== member.incarnation || member.members().every((row) => row.id !== id);
  }

  /** Keeps polling these hosts, even if they are not in the member list. */
  watch(hosts: readonly HostFacts[]): void {
    for (const { peerUrls } of hosts) this.#options.directory.learn(peerUrls[0]);
  }

  /**
   * This host's actual peer URLs. As in etcd, the flags may be out of date, so the registered URLs
   * are preferred if they lead to this process.
   */
  async #peerUrls(): Promise<readonly string[]> {
    const { advertisedUrls, directory } = this.#options;
    const self = this.report();
    if (isAt(self, advertisedUrls)) return self.peerUrls;
    const checks = await Promise.allSettled(self.peerUrls.map((url) => directory.leadsHere(url)));
    const isListed = checks.some((check) => check.status === "fulfilled" && check.value);
    return isListed ? self.peerUrls : advertisedUrls;
  }

  wake(timeouts = 0.5): void {
    const { electionTimeoutMs, clock, timers } = this.#options;
    const delayMs = timeouts * electionTimeoutMs;
    const atMs = clock.monotonicMs() + delayMs;
    if (this.#isClosed || (this.#next !== undefined && this.#next.atMs <= atMs)) return;
    this.#next?.timer.cancel();
    this.#next = { atMs, timer: timers.after(delayMs, () => void this.refresh()) };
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
    const { advertisedUrls, listedUrls, directory } = this.#options;
    if (this.#isClosed) return;
    this.#next?.timer.cancel();
    this.#next = undefined;
    const before = this.report();
    const formerUrls = isRestored(before) ? listedUrls : (before.member?.record?.formerUrls ?? []);
    // A copy at other addresses polls neither its original's hosts nor the side that it awaits.
    const mayBeCopy = formerUrls.length > 0 || before.waitsFor !== undefined;
    const ownUrls = mayBeCopy ? await this.#peerUrls() : before.peerUrls;
    if (this.#isClosed) return;
    const self = this.report();
    const former = isAt({ peerUrls: formerUrls }, ownUrls) ? formerUrls : [];
    const awaited = isAt(self, ownUrls) ? (self.waitsFor?.voterUrls ?? []) : [];
    const listed = [...memberUrlsOf(self), ...awaited];
    await directory.poll(self, { listed, former, isUrgent: this.#isUrgent() });
    if (this.#isClosed) return;
    const isListed = isListedByOtherCluster(self, advertisedUrls, directory.others());
    if (this.#suspectUrl === undefined && isListed) {
      this.#suspectUrl = self.peerUrls.join();
      // A wrong URL may be the leader's, which this round then took for its own.
      if (!sharesUrl(self.peerUrls, this.report().peerUrls)) return await this.#poll();
    }
    const step = this.#supervisor.review();
    this.wake(this.#isUrgent() ? undefined : CALM_TIMEOUTS);
    await (this.#saving = this.#supervisor.carryOut(step));
    if (!this.#isClosed) await (this.#saving = this.#options.replaced.save());
  }

  /** How the supervisor sees this host, and acts on it. */
  #supervised(): SupervisedHost {
    const { replaced, end } = this.#options;
    return {
      hosts: () => this.hosts(),
      repairUrls: () => undefined,
      inspect: async () => assert(false, "a running member reports its lineage"),
      stop: async () => end("removed"),
      // Each round saves the file if it has changed, so a failed save is repeated.
      setReplaced: async (by) => void (replaced.by = by),
      leave: async ({ successor }) => this.#join(successor),
      fail: end,
    };
  }

  #join(successor: HostFacts | undefined): void {
    const { member, clock } = this.#options;
    const seat = successor && seatOf(this.report(), successor);
    assert(seat !== undefined && successor?.member !== undefined, "a member leaves for a seat");
    assert(successor.cluster !== undefined, "a running member has a cluster");
    const note = {
      stage: "moving",
      label: asideLabel(clock.wallMs(), `incarnation-${member.incarnation ?? "unknown"}-disaster`),
      clusterId: parseId(successor.cluster.id),
      oldId: member.id,
      id: parseId(seat.id),
      members: successor.member.members.map((row) => ({
        ...row,
        id: parseId(row.id),
        ...(row === seat && member.isLearner && { staysLearner: true }),
      })),
    } as const;
    const why = "moving the data aside to join the side that an operator chose";
    this.#leave(note, "logged", (data) => permitToDiscard(data, successor.lineage, "allow"), why);
  }

  /**
   * The one way in which this host gives up its member's data. The permit is checked once the
   * member has stopped, because a write that was in flight may have been logged since the decision.
   */
  #leave(
    note: Rejoin,
    kept: keyof StoredWrites,
    permitFor: (data: Lineage) => Permit | undefined,
    why: string,
  ): void {
    const { dataDirectory, member, disk, logger } = this.#options;
    this.#leaving.resolve(async () => {
      const data = member.fleet.writes.all()[kept];
      const permit = permitFor(data);
      if (permit === undefined) return;
      await writeRejoin(disk, dataDirectory, note, permit, data);
      logger.warn(why, { "old-member-id": formatId(member.id), "member-id": formatId(note.id) });
    });
  }
}

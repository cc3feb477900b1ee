/**
 * One host of a fleet. It polls the other hosts, starts and stops its own member as
 * host/decide.ts says, and manages the cluster while that member leads. All I/O is injected.
 */
import { assert, errorText, toError } from "#base";
import { errors } from "#errors";
import type { Timer } from "#io";
import { DEFAULT_MODE } from "#member";
import { type StoredWrites, type Permit, permitWithoutData } from "#lineage";
import {
  areInStep,
  type Choice,
  choiceOf,
  type ClusterRef,
  type DataStep,
  type DisasterPlan,
  hasAgent,
  type HostFacts,
  type Hosts,
  isLeader,
  lineageFields,
  memberUrlsOf,
  parseId,
  stateOf,
  type StoredMember,
  withoutForks,
} from "#recovery";
import type { Finding } from "#runbook";
import {
  type PeerDirectory,
  type SupervisedHost,
  Supervisor,
  WaitFile,
  waitForCallers,
} from "#supervisor";
import { decideHost, holdersAfter, type HostDecision } from "./host/decide.ts";
import { HostMemory } from "./host/memory.ts";
import { Neighbors } from "./host/neighbors.ts";
import { HostStorage } from "./host/storage.ts";
import { HostWarnings } from "./host-warnings.ts";
import { LocalMember } from "./local-member.ts";
import { Manager } from "./manager.ts";
import { Observer, type ObserverInput } from "./observer.ts";
import { Overview } from "./overview.ts";
import { type FleetCommand, FleetRefusal } from "./plan/commands.ts";
import {
  type AgentOptions,
  type HostedMember,
  NothingToResume,
  RestoreWithdrawn,
  type Start,
} from "./ports.ts";
import type { HostReport } from "./report.ts";
import type { FleetStatus } from "./status.ts";

/** A report fetched from another host stays valid for this many election timeouts. */
const REPORT_TIMEOUTS = 3;
/**
 * This host's report lists the directories of old member data that the agent has moved aside. It
 * lists only the newest ones, up to this number.
 */
const ASIDE_REPORTED_MAX = 8;
/** After these steps, the agent decides its next step at once instead of at the next tick. */
const PARTIAL_STEPS: readonly DataStep["kind"][] = [
  "inspect",
  "leave",
  "set-replaced",
  "stop-removed",
];

interface Running {
  readonly hosted: HostedMember;
  readonly local: LocalMember;
  readonly manager: Manager;
  end?: "removed" | "replaced";
}

export class Agent {
  readonly directory: PeerDirectory;
  readonly #options: AgentOptions;
  readonly #boot: string;
  readonly #storage: HostStorage;
  readonly #neighbors: Neighbors;
  readonly #supervisor: Supervisor;
  readonly #memory: HostMemory;
  readonly #observer: Observer;
  readonly #warnings: HostWarnings;
  #ticket: string;
  /**
   * Whether this host has member data. Starts as true, so that peers do not treat the host as empty
   * before its disk has been read.
   */
  #hasData = true;
  #stored: StoredMember | undefined;
  #orphanedWal: string | undefined;
  /** Which writes the stopped member has on disk. Undefined until its files have been read. */
  #storedWrites: StoredWrites | undefined;
  #isRemoved = false;
  #isOpening = false;
  #setAside: readonly string[] = [];
  #holders: readonly HostReport[] = [];
  #note: string | undefined;
  #running: Running | undefined;
  #timer: Timer | undefined;
  /** The running task that changes the member or the data directory. At most one runs at a time. */
  #task: Promise<unknown> | undefined;
  #isClosed = false;

  constructor(options: AgentOptions) {
    const { settings, disk, clock, logger, transport } = options;
    this.#options = options;
    this.#boot = this.#random();
    this.#ticket = this.#random();
    this.#storage = new HostStorage(disk, settings.dataDirectory, settings.walDirectory);
    const validMs = REPORT_TIMEOUTS * settings.electionTimeoutMs;
    this.#warnings = new HostWarnings(logger, validMs);
    this.#neighbors = new Neighbors({
      boot: this.#boot,
      peerUrls: settings.peerUrls,
      isAlwaysTls: settings.secretUse === "only",
      validMs,
      transport: transport.facts,
      mayContact: (url) => this.mayContact(url),
      clock,
      logger,
    });
    this.#memory = new HostMemory(options, this.#storage, this.#neighbors);
    const askedMs = (host: HostReport): number | undefined => this.#neighbors.askedMs(host);
    this.#observer = new Observer({ ...settings, clock, askedMs });
    this.directory = this.#neighbors.directory;
    this.directory.local = {
      report: (omitsLineage) => this.report(omitsLineage),
      isStranger: ({ incarnation }) => incarnation !== this.#cluster()?.incarnation,
      // The agent polls at every tick anyway.
      wake: undefined,
    };
    const { electionTimeoutMs } = settings;
    this.#supervisor = new Supervisor(this.#supervised(), { ...options, electionTimeoutMs });
  }

  /** Resolves when the host has taken its first decision. Rejects if its data cannot be used. */
  async start(): Promise<void> {
    const { timers, settings } = this.#options;
    await this.#exclusively(async () => {
      await this.#memory.open();
      this.#stored = await this.#storage.storedMember();
      // Peers vote for this host once it reports that it is empty, and know it by this address.
      await this.#memory.rememberIdentity(this.#stored);
      await this.#readDirectory();
      for (const url of this.#memory.state.peerUrls) this.directory.learn(url, true);
      // Poll before the member starts: its cluster may have been replaced while the host was down.
      await this.#poll();
      await this.#meetCallers();
      // Keep polling while a large store opens, because the fencing decision needs fresh reports.
      const polling = timers.every(settings.electionTimeoutMs / 2, () => void this.#poll());
      await this.#act().finally(() => polling.cancel());
    });
    if (!this.#isClosed)
      this.#timer = timers.every(settings.electionTimeoutMs / 2, () => this.#tick());
  }

  /** Stops the member gracefully. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    await this.#exclusively(() => this.#stopMember());
  }

  report(omitsLineage = false): HostReport {
    const { hostId: id, name, zone, version, peerUrls, bootstrapExpect } = this.#options.settings;
    const others = this.#neighbors.reports();
    const local = this.#running?.local;
    const all = [...others, ...this.#plainHosts()];
    const cluster = this.#cluster();
    const isUndecided = !this.#hasData && cluster === undefined;
    const listings = cluster === undefined ? this.#options.listings() : [];
    return {
      ...{ id, name, zone, version, peerUrls, bootstrapExpect },
      voterZones: [...this.#options.settings.voterZones],
      compactionRequest: this.#options.settings.compactionRequest,
      secretUse: this.#options.settings.secretUse,
      formerUrls: this.#memory.state.ownUrls?.filter((url) => !peerUrls.includes(url)) ?? [],
      unconfirmed: this.#memory.state.unconfirmed,
      originalAt: this.#memory.originalAt,
      boot: this.#boot,
      ticket: this.#ticket,
      cluster,
      hasData: this.#hasData,
      dataDirectory: this.#options.settings.dataDirectory,
      stored: local === undefined ? this.#stored : undefined,
      ...(this.#isOpening && { isOpening: true }),
      ...(this.#orphanedWal !== undefined && { orphanedWal: this.#orphanedWal }),
      member: local?.report(all, this.#supervisor.isIncumbent),
      ...((this.#hasData || this.#orphanedWal !== undefined) &&
        lineageFields(omitsLineage ? undefined : (local?.storedWrites ?? this.#storedWrites))),
      ...(this.#memory.state.replacedBy && { replacedBy: this.#memory.state.replacedBy }),
      waitsFor: this.#supervisor.waitsFor,
      listedUrls: this.#memory.listed(),
      ...(this.#isRemoved && { isRemoved: true }),
      pledge: this.#memory.state.pledge?.ticket,
      ...(isUndecided ? this.#options.host.findBackups() : { backups: "none" }),
      neighbors: others.flatMap((other) => other.peerUrls.slice(0, 1)),
      servers: this.#neighbors.servers(),
      silent: this.#neighbors.silent(listings),
      unresolved: listings.filter(({ hosts }) => hosts === undefined).map((entry) => entry.name),
      setAside: this.#setAside,
      unfit:
        local === undefined
          ? (this.#options.host.unfitness ?? (this.#orphanedWal && this.#note))
          : undefined,
      ...(this.#options.host.cannotRestart === true && { cannotRestart: true }),
      note: this.#note,
    };
  }

  /** Whether the agent and its member may use a peer URL. host/unconfirmed.ts has the rule. */
  mayContact(url: string): boolean {
    return this.#memory.mayContact(url);
  }

  /** The names of the other hosts that respond to this one. */
  get neighborNames(): string[] {
    return this.#neighbors.reports().map(({ name }) => name);
  }

  /** The reports of all agents that respond, this one first. */
  hosts(): ObserverInput["hosts"] {
    return [this.report(), ...this.#neighbors.reports()];
  }

  /** The facts of all hosts, with what is needed to compare their data. */
  async freshHosts(): Promise<Hosts> {
    const [self, ...others] = this.hosts();
    if (others.some((other) => other.omitsLineage === true && !areInStep(self, other)))
      await this.#poll();
    return this.#supervisor.settledHosts();
  }

  errorAt(url: string): string | undefined {
    return this.directory.errorAt(url);
  }

  overview(): Overview {
    const all = { local: this.#running?.local, hosts: this.hosts() };
    return new Overview(all, this.#observer, this.#options.settings.size);
  }

  findings(): Finding[] {
    return [...this.#supervisor.findings(), ...this.overview().findings(this.#warnings.texts)];
  }

  /** The fleet's status as the leader sees it. A standby may have to ask through a member. */
  async status(): Promise<FleetStatus> {
    const overview = this.overview();
    const leaderUrl = overview.leaderUrl();
    const url = leaderUrl ?? (this.#hasData ? undefined : overview.memberUrls()[0]);
    if (url === undefined) return overview.status();
    return this.#options.transport.status(url, url !== leaderUrl).catch((error: unknown) => {
      this.#options.logger.debug("cannot get the leader's status", { error: errorText(error) });
      return this.overview().status();
    });
  }

  /**
   * Runs an operator's command on the leader, and resolves with its result text. Rejects with
   * FleetRefusal if a retry cannot help.
   */
  async command(command: FleetCommand, mayForward: boolean): Promise<string> {
    if (this.#running?.local.leaderTerm !== undefined)
      return this.#running.manager.command(command);
    const overview = this.overview();
    const url = mayForward ? overview.leaderUrl() : undefined;
    if (url !== undefined) return this.#options.transport.command(url, command);
    if (overview.status().plan.rule !== "no-agent") throw errors.NoLeader;
    throw new FleetRefusal('the leader has no agent; restart it as "holdfast agent" first');
  }

  /**
   * Has the leader commit the operator's choice, made with `holdfast disaster`, to keep this
   * cluster's timeline.
   */
  async keep(plan: DisasterPlan): Promise<void> {
    const overview = this.overview();
    const [self] = overview.hosts;
    const choice = choiceOf(self, plan);
    const url = overview.leaderUrl();
    const plain = this.#plainHosts().find((one) => isLeader(one) && areInStep(self, one));
    if (plain !== undefined)
      throw new FleetRefusal(`the leader, ${plain.name}, has no agent; run this command there`);
    await (url === undefined ? this.choose(choice) : this.#options.transport.choose(url, choice));
    await this.#running?.local.barrier();
    this.#supervisor.review();
  }

  /** Commits an operator's choice of timeline. Rejects unless this host is the leader. */
  async choose(choice: Choice): Promise<void> {
    if (this.#running?.local.leaderTerm === undefined) throw errors.NotLeader;
    await this.#running.manager.choose(choice);
  }

  /**
   * Stops the member, runs `work` on its data, and starts the member. If `work` fails, a member
   * that was already stopped stays stopped.
   */
  withMemberStopped<T>(work: () => Promise<T>): Promise<T> {
    return this.#exclusively(async () => {
      let mayRun = this.#running !== undefined;
      await this.#stopMember();
      try {
        const result = await work();
        this.#memory.recovered();
        mayRun = true;
        await this.#memory.save({ replacedBy: undefined });
        return result;
      } finally {
        if (mayRun) await this.#startMember({ kind: "resume" }).catch(this.#fail);
      }
    });
  }

  #random(): string {
    return this.#options.entropy.bytes(8).toString("hex");
  }

  #cluster(): ClusterRef | undefined {
    const running = this.#running?.local.cluster;
    const stored = this.#memory.state.cluster;
    const isLessKnown = running?.incarnation === undefined && running?.id === stored?.id;
    return isLessKnown ? stored : (running ?? stored);
  }

  async #poll(): Promise<void> {
    const self = this.report(true);
    // The member of a replaced host is stopped, but its peers show whether that was undone.
    const members = self.replacedBy ? (self.stored?.memberUrls ?? []) : memberUrlsOf(self);
    const urls = [...members, ...(self.waitsFor?.voterUrls ?? [])];
    await this.#neighbors.poll(
      self,
      [...this.#memory.listed(), ...urls.filter((url) => this.mayContact(url))],
      (other) => stateOf(self).name !== "empty" && !areInStep(self, other),
    );
  }

  /**
   * A restored host remembers no peers, and --join may not resolve yet. If its old cluster still
   * runs, that cluster's calls are then the only sign of it.
   */
  async #meetCallers(): Promise<void> {
    const { timers, settings } = this.#options;
    const isNewHere = this.#hasData && this.#memory.state.cluster === undefined;
    if (!isNewHere || this.#neighbors.reports().length > 0) return;
    await waitForCallers(timers, settings.electionTimeoutMs);
    await this.#poll();
  }

  #plainHosts(): HostFacts[] {
    return this.directory.others().filter((host) => !hasAgent(host));
  }

  /** How the supervisor sees this host, and acts on it. */
  #supervised(): SupervisedHost {
    const { host, clock, logger } = this.#options;
    return {
      hosts: () => [...this.hosts(), ...this.#plainHosts()],
      repairUrls: () => this.#running?.local.repairUrls,
      inspect: async () => void (this.#storedWrites = await host.readStoredWrites()),
      stop: async (isRemoved) => {
        await this.#stopMember();
        this.#isRemoved ||= isRemoved;
      },
      setReplaced: async (replacedBy) => {
        await this.#stopMember();
        await this.#memory.save({ replacedBy });
      },
      leave: async ({ reason, permit }) => {
        if (reason !== "wal") return this.#leave(reason, permit);
        await this.#storage.setWalAside(clock.wallMs(), permit);
        logger.warn("moved aside a WAL whose data directory was lost", {
          directory: this.#orphanedWal,
        });
        return this.#readDirectory();
      },
      fail: (error) => this.#fail(error),
    };
  }

  #tick(): void {
    void this.#poll();
    if (this.#running !== undefined) this.#supervisor.review();
    const { hosts, input } = this.overview();
    this.#observer.tick(input);
    this.#warnings.update(hosts, this.#options.clock.monotonicMs());
    this.#running?.local.followAddresses(input.hosts.slice(1));
    this.#running?.manager.tick();
    if (this.#task === undefined) void this.#exclusively(() => this.#act()).catch(this.#fail);
  }

  readonly #fail = (error: unknown): void => {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#options.host.fail(toError(error));
  };

  #exclusively<T>(work: () => Promise<T>): Promise<T> {
    const result = Promise.resolve(this.#task).then(work);
    const task = Promise.allSettled([result]).then(() => {
      if (this.#task === task) this.#task = undefined;
    });
    this.#task = task;
    return result;
  }

  async #act(): Promise<void> {
    if (this.#isClosed) return;
    if (this.#running?.end === "removed") await this.#supervisor.carryOut({ kind: "stop-removed" });
    if (this.#running?.end === "replaced") await this.#stopMember();
    // Read the data directory again if an operator has moved the orphaned WAL aside.
    if (this.#orphanedWal !== undefined && (await this.#storage.findWal()) === undefined)
      await this.#readDirectory();
    await this.#memory.remember(this.hosts());
    const original = await this.#memory.findOriginal(this.hosts());
    // An earlier search suggested that this host's disk is a copy of another host's disk, but this
    // search did not find that original host. The search skips URLs that --join lists, and --join
    // may have just started to list the original. So poll again before deciding.
    if (original === undefined && this.#memory.originalAt !== undefined) await this.#poll();
    await this.#memory.apply({ kind: "searched", original });
    let step: DataStep;
    do {
      step = this.#supervisor.review();
      const decision = this.#decide(step);
      const next = decision ?? step;
      const note = next.kind === "wait" ? next.reason : undefined;
      if (note !== undefined && note !== this.#note) this.#options.logger.warn(note);
      this.#note = note;
      await this.#supervisor.carryOut(step);
      if (decision !== undefined) await this.#execute(decision);
    } while (PARTIAL_STEPS.includes(step.kind) && !this.#isClosed);
    if (this.#running === undefined) await this.#options.host.standBy();
  }

  /** What the agent does next. Undefined unless the supervisor lets the host use its data. */
  #decide(step: DataStep): HostDecision | undefined {
    const [self, ...others] = this.hosts();
    this.#holders = holdersAfter(this.#holders, [self, ...others]);
    if (step.kind !== "run") return undefined;
    const { pledge: bootstrapVote, memberUrls } = this.#memory.state;
    const side = withoutForks(self, others);
    return decideHost(self, side, bootstrapVote, memberUrls, this.#holders, this.#plainHosts());
  }

  async #execute(decision: HostDecision): Promise<void> {
    const { host, logger } = this.#options;
    switch (decision.kind) {
      case "none":
      case "wait":
        return;
      case "resume":
      case "bootstrap":
        return this.#startMember({ kind: decision.kind });
      case "join":
        await this.#storage.refuseLateMount();
        // Check again for a WAL that was mounted late, which the new member would wrongly resume.
        if ((await this.#storage.findWal()) !== undefined) return this.#readDirectory();
        return this.#startMember(joinMode(decision));
      case "bootstrap-vote":
        assert(
          !this.#hasData && this.#cluster() === undefined,
          "bootstrap vote of a host in a cluster",
        );
        // A host may have only one bootstrap vote at a time, or two candidates could both count it.
        assert(
          !this.#memory.state.pledge || !decision.bootstrapVote,
          "second bootstrap vote before the first has ended",
        );
        await this.#memory.save({ pledge: decision.bootstrapVote });
        // Only now, so that the new ticket also releases hosts that voted for this one meanwhile.
        this.#ticket = this.#random();
        return;
      case "enter":
        assert(!this.#hasData, "a host with data enters another cluster");
        logger.info("standing by", { "cluster-id": decision.cluster.id });
        return this.#memory.apply(
          { kind: "entered" },
          { cluster: decision.cluster, pledge: undefined, memberUrls: undefined },
        );
      case "forget":
        assert(!this.#hasData, "a host with data forgets its cluster");
        logger.warn("the cluster has lost all its members; looking for the restored one");
        return this.#memory.save({ cluster: undefined, memberUrls: undefined });
      case "restart":
        this.#isClosed = true;
        return host.restart();
    }
  }

  async #startMember(start: Start): Promise<void> {
    const { host, settings, disk, clock, logger } = this.#options;
    if (this.#isClosed) return;
    assert(this.#running === undefined, "second member on one host");
    assert(this.#memory.originalAt === undefined, "member on a host that is held as a copy");
    assert(start.kind === "resume" || !this.#hasData, "new member over existing data", start.kind);
    if (start.kind === "bootstrap") {
      assert(this.#cluster() === undefined, "bootstrap by a host in a cluster");
      assert(
        this.#memory.state.pledge === undefined,
        "bootstrap by a host that has voted for another",
      );
    }
    this.#hasData = true;
    this.#storedWrites = undefined;
    this.#isRemoved = false;
    this.#ticket = this.#random();
    let hosted: HostedMember;
    this.#isOpening = true;
    const waitFile = await WaitFile.open(disk, settings.dataDirectory);
    try {
      hosted = await host.startMember(start);
    } catch (error) {
      if (error instanceof RestoreWithdrawn) return this.#readDirectory();
      if (!(error instanceof NothingToResume)) throw error;
      return this.#leave("unfinished", permitWithoutData());
    } finally {
      this.#isOpening = false;
    }
    // A new cluster compacts for space, unless this host's flags choose one of etcd's modes.
    const isNew = start.kind === "bootstrap" && !hosted.member.fleet.beganWithRestore();
    if (isNew && (settings.compactionRequest?.retention.mode ?? "space") === "space")
      hosted.member.compaction.inherit(DEFAULT_MODE);
    const local = new LocalMember(hosted.member);
    const view = () => {
      const { input } = this.overview();
      const { isServing, record } = input.hosts[0].member ?? {};
      return input.local === local && isServing && record ? this.#observer.view(input) : undefined;
    };
    const fail = this.#fail;
    const manager = new Manager({ local, view, initialSize: settings.size, clock, logger, fail });
    const running: Running = { hosted, local, manager };
    this.#running = running;
    this.#supervisor.attach(hosted.member, waitFile);
    void hosted.ended.then((end) => {
      if (this.#running !== running) return;
      if (end instanceof Error) return this.#fail(end);
      running.end = end;
      if (this.#task === undefined) void this.#exclusively(() => this.#act()).catch(this.#fail);
    });
    await this.#readDirectory();
    await this.#memory.remember(this.hosts());
  }

  async #stopMember(): Promise<void> {
    const running = this.#running;
    this.#running = undefined;
    if (running === undefined) return;
    this.#supervisor.detach();
    await running.hosted.close();
    this.#storedWrites = running.hosted.member.fleet.writes.all();
    this.#stored = await this.#storage.storedMember();
  }

  async #leave(reason: string, permit: Permit): Promise<void> {
    const { clock, logger } = this.#options;
    const incarnation = this.#cluster()?.incarnation;
    assert(this.#running === undefined, "data is discarded only after its member has stopped");
    const { committed } = await this.#options.host.readStoredWrites();
    const directory = await this.#storage.setAside(
      reason,
      incarnation,
      clock.wallMs(),
      permit,
      committed,
    );
    logger.warn("moved this host's former member data aside", { reason, directory });
    await this.#readDirectory();
    this.#isRemoved = false;
    await this.#memory.save({ replacedBy: undefined });
  }

  async #readDirectory(): Promise<void> {
    this.#setAside = (await this.#storage.listAside()).slice(-ASIDE_REPORTED_MAX);
    this.#stored = await this.#storage.storedMember();
    const hasData = await this.#storage.hasData();
    const orphanedWal = hasData ? undefined : await this.#storage.findWal();
    if (orphanedWal !== undefined) {
      const writes = await this.#storage.readWalWrites();
      this.#storedWrites = { committed: writes, logged: writes };
    } else if (this.#orphanedWal !== undefined) this.#storedWrites = undefined;
    this.#orphanedWal = orphanedWal;
    this.#hasData = hasData;
  }
}

function joinMode({ cluster, id, members, ...rest }: HostDecision & { kind: "join" }): Start {
  return {
    ...rest,
    clusterId: parseId(cluster.id),
    id: parseId(id),
    members: members.map((row) => ({ ...row, id: parseId(row.id) })),
  };
}

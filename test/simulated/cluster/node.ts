/** One host of a simulated cluster: its disk, its persisted store and its process. */
import type { Backend } from "#backend";
import { inspectStoredWrites, pathsOf } from "#datadir";
import { MemoryBackend, StableStorage } from "#fakes/memory-backend";
import { assert, Prng } from "#base";
import type { ServerCall } from "#grpc";
import { systemDigests } from "#host";
import {
  type Discovery,
  type MemberSettings,
  openMember,
  type OpenMemberOptions,
  type RaftMember,
  untilStarted,
} from "#member";
import type { Disk, LogFields, Logger } from "#io";
import type { StartMode } from "#recovery";
import type { Rpc } from "#rpc";
import {
  plainHasher,
  DiskCrashed,
  type DiskImage,
  type ManualTime,
  SimulatedDisk,
  type SimulatedNetwork,
  SimulatedProcess,
} from "#fakes";
import { isUndeclared } from "../../support/fixtures/declared-entries.ts";
import { type Invariants, WatchedBackend } from "./invariants.ts";
import { canGoWrong, type Mistake, MISTAKES } from "./mistakes.ts";
import { checkingCertificates, openNodeRpc } from "./node-rpc.ts";
import { startAfterWipe, queryPeers } from "./start-after-wipe.ts";

export type ClusterMember = RaftMember;

/** The process ended, so its pending requests get no response. */
export class ProcessGone extends Error {
  constructor(host: string) {
    super(`the process on ${host} is gone`);
    this.name = "ProcessGone";
  }
}

export type ClusterAuth = Omit<OpenMemberOptions["auth"], "hasher">;

export interface NodeContext {
  readonly auth: ClusterAuth;
  readonly hasClientCertificates: boolean;
  readonly onStarted: (member: ClusterMember) => void;
  readonly time: ManualTime;
  readonly network: SimulatedNetwork;
  readonly invariants: Invariants;
  readonly settings: MemberSettings;
  /** Maximum latency of a disk operation; 0 = none. */
  readonly diskDelayMaxMs: number;
  /** Stored records must be prefetched, and that takes time. */
  readonly hasColdStores: boolean;
  /** Whether any member has or had an injected fault that integrity checks may report. */
  readonly isAnyWrong: () => boolean;
  readonly progressIntervalMs: number;
  /** Another member has forwarded a call to this one. */
  readonly onForwarded: (call: ServerCall) => void;
  readonly log: (host: string, level: string, message: string, fields?: LogFields) => void;
}

/** The error message of a disk operation that was interrupted by a crash. */
const CRASHED = new DiskCrashed().message;
/** Repair events that blame this member's own state or files. */
const OWN_FINDINGS = new Set<unknown>(["suspect", "damage", "quarantined", "hardware"]);
/** Repair events that report a mismatch between members. */
const FINDINGS = new Set<unknown>(["difference", "split"]);
/** States in which a member asks an operator to choose between two timelines. */
const FORK_STATES = new Set<unknown>([
  "history-fork",
  "diverged",
  "diverged-no-quorum",
  "rolled-back-forked",
]);

/** An entry that was applied wrongly on purpose. */
interface Strike {
  readonly index: number;
  /** The entry's effects; undefined until it has been applied. */
  effects: string | undefined;
}

export interface StartOptions {
  readonly forceNewCluster?: boolean;
  /** A fleet agent runs the member, and restarts it once it has been replaced. */
  readonly agent?: { onReplaced(): void };
  /** The supervisor of a member without an agent, which stops and restarts the member itself. */
  readonly supervisor?: { onReplaced(): void; onRemoved(): void };
}

/** A point-in-time copy of a host's disk and stores. */
export interface NodeImage {
  readonly disk: DiskImage;
  readonly storages: readonly StableStorage[];
}

export const DATA = "/data/member.etcd";
/** Maximum number of records that `corruptStore` corrupts. */
const CORRUPTED_RECORDS_MAX = 20;
export const STORAGE_FILE = "simulated-storage";
/** The directory of the active store; other store directories hold pending replacements. */
export const STORE = `${DATA}/member/store`;

export class ClusterNode {
  readonly host: string;
  /** The URLs on which the node listens from its next start on. */
  peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly disk: SimulatedDisk;
  readonly prng: Prng;
  /** Fatal errors of the current process. */
  readonly fatal: Error[] = [];
  /** The client certificates in this host's revocation list. */
  readonly revoked = new Set<string>();
  process: SimulatedProcess;
  member: ClusterMember | undefined;
  isRunning = false;
  /** The member learned that it was removed from the cluster. */
  wasRemoved = false;
  /** The disk has injected faults, so a fatal error is not an invariant violation. */
  mayFail = false;
  startMode: (() => Promise<StartMode>) | undefined;
  /** The other members' peer URLs in this host's --initial-cluster. */
  listedUrls: readonly string[] = [];
  /** Starts with --rollback-protection=detect, whatever the cluster's settings say. */
  detects = false;
  /** This host has lost its whole disk at least once. */
  wasWiped = false;
  /** This host's disk was rolled back to an older image. */
  wasRolledBack = false;
  /** An entry was misapplied on purpose; stays set until the member is repaired. */
  wasMisled = false;
  /** The member once misapplied an entry, so as leader it may have proposed a wrong state hash. */
  hasMisled = false;
  /** The member will misapply the next entry that changes keys. */
  isArmed = false;
  /** Where the member records its progress, on a separate volume, to detect disk rollbacks. */
  witnessDirectory: string | undefined;
  /** This host's --leader-priority from its next start on; by default that of the cluster. */
  leaderPriority: number | undefined;
  /** The settings in which this host differs from the cluster, from its next start on. */
  settings: Partial<MemberSettings> = {};
  /** The skew of this host's wall clock. */
  wallOffsetMs = 0;
  /** Maximum latency of a disk operation; may be changed at any time. */
  diskDelayMaxMs: number;
  /** The speed of this host's clock relative to true time; 1 is exact. */
  clockRate = 1;
  /** Totals over all processes that have run on this host. */
  readonly counts = {
    starts: 0,
    failures: 0,
    startsRefused: 0,
    repairEvents: 0,
    quarantines: 0,
    storesReplaced: 0,
    disksFoundOld: 0,
    comebacks: 0,
    heldRuns: 0,
    wrongWallReads: 0,
  };
  readonly #context: NodeContext;
  readonly #storages: StableStorage[] = [];
  /** The storage of the active store. */
  #serving: StableStorage | undefined;
  readonly #strikes = new Map<StableStorage, Strike>();
  readonly #strikeRuns = new Set<() => void>();
  /** Whether the member was quarantined at the end of the last simulation step. */
  #isKnownWrong = false;
  #rpc: Rpc | undefined;
  #hungUntilMs = 0;

  constructor(host: string, context: NodeContext, prng: Prng) {
    this.host = host;
    this.peerUrls = [`http://${host}:2380`];
    this.clientUrls = [`http://${host}:2379`];
    this.prng = prng;
    this.#context = context;
    this.diskDelayMaxMs = context.diskDelayMaxMs;
    this.process = new SimulatedProcess(context.time);
    this.disk = new SimulatedDisk({ delay: () => this.#diskDelay() });
    const paths = pathsOf(DATA);
    this.disk.onCreate = (path) => {
      if (path.endsWith(STORAGE_FILE) || !isUndeclared(paths, path)) return;
      context.invariants.breaches.push(`${host} created ${path}, which datadir/layout.ts lacks`);
    };
  }

  /** No disk operation or store commit that begins in the next `ms` ends before then. */
  hangDisk(ms: number): void {
    this.#hungUntilMs = Math.max(this.#hungUntilMs, this.#context.time.monotonicMs() + ms);
  }

  /** What is left of a hang, by this host's clock. */
  get #hungMs(): number {
    return Math.max(0, this.#hungUntilMs - this.#context.time.monotonicMs()) * this.clockRate;
  }

  #diskDelay(): Promise<void> {
    if (this.#hungMs > 0) return this.process.sleep(Math.ceil(this.#hungMs));
    if (this.diskDelayMaxMs === 0) return Promise.resolve();
    return this.process.sleep(this.prng.below(1 + this.diskDelayMaxMs * 10) / 10);
  }

  /** The member's id; it must be running. */
  get id(): bigint {
    return this.running.id;
  }

  /** The host runs its member with --replica. */
  get isReplica(): boolean {
    return this.settings.isReplica === true;
  }

  get running(): ClusterMember {
    if (this.member === undefined) throw new ProcessGone(this.host);
    return this.member;
  }

  get rpc(): Rpc {
    if (this.#rpc === undefined) throw new ProcessGone(this.host);
    return this.#rpc;
  }

  /** Starts a process; settles when the member runs. Rejects as `openMember`. */
  async start(options: StartOptions = {}): Promise<ClusterMember> {
    const { time, network, log } = this.#context;
    const leaderPriority = this.leaderPriority ?? this.#context.settings.leaderPriority;
    const settings = { ...this.#context.settings, ...this.settings, leaderPriority };
    this.process = new SimulatedProcess(time);
    this.process.wallOffsetMs = this.wallOffsetMs;
    if (this.clockRate !== 1) this.process.setRate(this.clockRate);
    this.counts.starts += 1;
    this.fatal.length = 0;
    this.isRunning = true;
    const process = this.process;
    await this.disk.makeDirectory("/data");
    await this.disk.syncDirectory("/");
    const disk = this.disk.session();
    const entropy = new Prng(this.prng.uint32());
    const discovery: Discovery = {
      peerUrls: this.peerUrls,
      hints: () => this.listedUrls,
      queryPeers: (urls) => queryPeers(network, this.host, process, urls),
    };
    const given: OpenMemberOptions = {
      auth: { hasher: plainHasher(), ...this.#context.auth },
      dataDirectory: DATA,
      walDirectory: undefined,
      name: this.host,
      clientUrls: this.clientUrls,
      clusterToken: "simulated",
      discovery,
      forceNewCluster: options.forceNewCluster === true,
      witnessDirectory: this.witnessDirectory,
      onReplaced:
        (options.agent ?? options.supervisor)?.onReplaced ?? (() => void this.#reopen(process)),
      ...(options.agent && { place: { runner: "process", isFleet: true } }),
      ...(options.supervisor && { place: { runner: "process", isFleet: false } }),
      serverVersion: "3.7.1",
      progressIntervalMs: this.#context.progressIntervalMs,
      settings: this.detects ? { ...settings, rollbackProtection: "detect" } : settings,
      disk,
      clock: process,
      timers: process,
      entropy: { bytes: (count: number) => entropy.bytes(count) },
      digests: systemDigests,
      logger: logger((level, message, fields) => {
        log(this.host, level, message, fields);
        this.#logged(message, fields);
      }),
      openBackend: (directory: string) => this.#openBackend(disk, directory, process),
      onFatal: (error: Error) => this.#onFatal(process, error),
      onRemoved: () => {
        this.wasRemoved = true;
        log(this.host, "info", "removed from the cluster");
        if (options.supervisor !== undefined) return options.supervisor.onRemoved();
        process.after(1, () => this.#end());
      },
      startMode: async () => {
        if (this.startMode === undefined) throw new Error(`${this.host} has no start mode`);
        const configured = await this.startMode();
        return this.wasWiped ? startAfterWipe(configured, discovery) : configured;
      },
      openNetwork: () =>
        network.open({ host: this.host, urls: this.peerUrls, process, isReplica: this.isReplica }),
    };
    const opened = untilStarted((previous) => openMember(given, previous));
    try {
      const member = await this.whileRunning(opened);
      if (process === this.process) this.#serve(member, settings);
      return member;
    } catch (error) {
      // A process that cannot start ends.
      if (process === this.process && !process.hasEnded) {
        this.counts.startsRefused += 1;
        this.#end();
      }
      throw error;
    }
  }

  #serve(member: ClusterMember, settings: MemberSettings): void {
    const { host, process } = this;
    const { invariants, log, onForwarded, onStarted, hasClientCertificates } = this.#context;
    const rpcLogger = logger((level, message, fields) => {
      // The stack has this checkout's paths, which must not change the trace.
      const { stack, ...rest } = fields ?? {};
      log(host, level, `rpc: ${message}`, rest);
      // A handler's exception fails only its call, so nothing else would show it.
      if (level !== "error" || this.mayBeDamaged || process.hasEnded) return;
      invariants.breaches.push(`${host}: ${message}: ${String(stack)}`);
    });
    const options = { ...settings, member, clock: process, timers: process, logger: rpcLogger };
    this.member = member;
    const tls = hasClientCertificates && checkingCertificates(this.revoked);
    this.#rpc = openNodeRpc({ ...options, trustsCertificates: false, ...tls }, onForwarded);
    onStarted(member);
  }

  /** Restarts the member as the server does; the data directory determines its identity. */
  async #reopen(process: SimulatedProcess): Promise<void> {
    await this.whileRunning(this.running.close()).catch(() => undefined);
    if (process !== this.process || process.hasEnded) return;
    this.#end();
    await this.start().catch(() => undefined);
  }

  #logged(message: string, fields: LogFields | undefined): void {
    const { counts } = this;
    const state = message === "no longer in this state" ? undefined : fields?.["state"];
    if (state === "rolled-back" || state === "empty") {
      counts.disksFoundOld += 1;
      if (!this.mayBeDamaged && !this.#context.invariants.mayFork) this.#wronglyReported(message);
    }
    if (FORK_STATES.has(state))
      this.#context.invariants.forkReports.push(`${this.host}: ${message}`);
    if (message.startsWith("integrity: rejoined as ")) counts.comebacks += 1;
    if (!message.startsWith("integrity: ")) return;
    // Ignore integrity errors that the simulated crash itself caused.
    if (fields?.["found"] === CRASHED) return;
    const kind = fields?.["kind"];
    counts.repairEvents += 1;
    if (kind === "quarantined") counts.quarantines += 1;
    if (kind === "replaced") counts.storesReplaced += 1;
    const isWrong = OWN_FINDINGS.has(kind) && !this.mayBeDamaged;
    const isNobody = FINDINGS.has(kind) && !this.#context.isAnyWrong();
    if (isWrong || isNobody) this.#wronglyReported(`${String(kind)}: ${String(fields?.["found"])}`);
  }

  /** Records a violation: a member without an injected fault was reported as faulty. */
  #wronglyReported(why: unknown): void {
    this.#context.invariants.breaches.push(
      `${this.host} is wrongly reported as faulty: ${String(why)}`,
    );
  }

  /** Whether this host has an injected fault that may be detected and is not yet repaired. */
  get mayBeDamaged(): boolean {
    return this.mayFail || this.wasRolledBack || this.wasMisled;
  }

  /* Apply faults */

  /** Misapplies the next entry that changes keys. Returns a function that cancels this. */
  misapply(mistake: Mistake): () => void {
    const local = this.running.core.state.current;
    const { machine } = local;
    const storage = this.#serving as StableStorage;
    const apply = machine.apply.bind(machine);
    const applyInSlices = machine.applyInSlices.bind(machine);
    const over = (): void => {
      machine.applyInSlices = applyInSlices;
      this.isArmed = false;
    };
    this.isArmed = true;
    machine.applyInSlices = (index, term, request, isWaited) => {
      const isOld = index <= machine.appliedIndex;
      if (isOld || !canGoWrong(request)) return applyInSlices(index, term, request, isWaited);
      over();
      this.#strikes.set(storage, { index, effects: undefined });
      this.wasMisled = true;
      this.hasMisled = true;
      this.#context.log(this.host, "fault", `entry ${index} goes wrong: ${mistake}`);
      const runs = [...this.#strikeRuns];
      this.#strikeRuns.clear();
      for (const run of runs) run();
      return MISTAKES[mistake](local, apply, index, term, request);
    };
    this.process.onEnd(() => {
      this.isArmed = false;
    });
    return over;
  }

  /** Whether the active store contains the effects of a misapplied entry. */
  get isAstray(): boolean {
    return this.#serving !== undefined && this.#strikeOn(this.#serving) !== undefined;
  }

  /** Whether the member has diverged but is not quarantined yet, so its responses may be wrong. */
  get mayLie(): boolean {
    return this.isAstray && !this.#isKnownWrong;
  }

  /** Ends a simulation step. A quarantine counts only now: the step's replies may predate it. */
  momentOver(): void {
    this.#isKnownWrong = this.member?.isQuarantined === true;
  }

  /** Registers a callback for the next misapplied entry. Returns a function that removes it. */
  onStrike(run: () => void): () => void {
    this.#strikeRuns.add(run);
    return () => this.#strikeRuns.delete(run);
  }

  /** The misapplied entry in this store, unless its effects happened to be right (a no-op txn). */
  #strikeOn(storage: StableStorage): Strike | undefined {
    const strike = this.#strikes.get(storage);
    if (strike === undefined) return undefined;
    const right = this.#context.invariants.applied.get(strike.index);
    if (right === undefined || right.effects !== strike.effects) return strike;
    this.#strikes.delete(storage);
    return undefined;
  }

  /** Copies its disk and stores, like a VM snapshot. */
  image(): NodeImage {
    return {
      disk: this.disk.image(),
      storages: this.#storages.map((storage) => storage.clone()),
    };
  }

  /** Rolls the host back to an image, crashing its process if one is running. */
  putBack({ disk, storages }: NodeImage): void {
    if (this.isRunning) this.crash();
    this.wasRolledBack = true;
    this.#serving = undefined;
    this.disk.putBack(disk, ["witness"]);
    this.#storages.length = 0;
    for (const storage of storages) this.#storages.push(storage.clone());
  }

  /** The host gets an empty disk; no process runs meanwhile. */
  wipe(): void {
    this.putBack({ disk: new SimulatedDisk().image(), storages: [] });
    this.wasWiped = true;
  }

  #onFatal(process: SimulatedProcess, error: Error): void {
    if (process.hasEnded) return;
    if (!this.mayFail) this.#context.invariants.fatal(this.host, error);
    this.fatal.push(error);
    this.counts.failures += 1;
    this.#context.log(this.host, "fatal", error.message);
    // A process exits shortly after a fatal error.
    process.after(1, () => this.#end());
  }

  /** Settles like `promise`, but rejects if the process ends first. */
  whileRunning<T>(promise: Promise<T>): Promise<T> {
    promise.catch(() => undefined);
    return new Promise((resolve, reject) => {
      const forget = this.process.onEnd(() => reject(new ProcessGone(this.host)));
      const settled = (settle: () => void): void => {
        forget();
        settle();
      };
      promise.then(
        (value) => settled(() => resolve(value)),
        (error: unknown) => settled(() => reject(error)),
      );
    });
  }

  /** Opens the in-memory storage whose number is in a file in `directory`, so renames move it. */
  async #openBackend(disk: Disk, directory: string, process: SimulatedProcess): Promise<Backend> {
    const path = `${directory}/${STORAGE_FILE}`;
    const number = (await storageIn(disk, path)) ?? (await this.#newStorage(disk, directory));
    const storage = this.#storages[number];
    if (storage === undefined) throw new Error(`${path} names no storage`);
    if (directory === STORE) this.#serving = storage;
    const strike = this.#strikes.get(storage);
    // The misapplied entry was not persisted, so it will be replayed correctly.
    if (strike !== undefined && storage.applied.index < strike.index) this.#strikes.delete(storage);
    if (this.#context.hasColdStores) {
      storage.readDisk = () =>
        new Promise((resolve) => {
          if (this.prng.below(4) === 0) storage.cached.clear();
          process.after(this.prng.below(5), resolve);
        });
    }
    return new WatchedBackend({
      name: this.host,
      invariants: this.#context.invariants,
      storage,
      strike: () => this.#strikeOn(storage),
      later: (run) => process.after(this.#hungMs + this.prng.below(30), run),
    });
  }

  async #newStorage(disk: Disk, directory: string): Promise<number> {
    // Allocate the storage before writing its file, so that no crash causes a number to be reused.
    const number = this.#storages.push(new StableStorage()) - 1;
    const file = await disk.open(`${directory}/${STORAGE_FILE}`, "create");
    await file.writeDurable(Buffer.from(String(number)), 0);
    await file.close();
    await disk.syncDirectory(directory);
    return number;
  }

  /** Opens the store of the stopped member, as an offline tool does. */
  async openStore(): Promise<Backend> {
    const storage = this.#storages[(await storageIn(this.disk, `${STORE}/${STORAGE_FILE}`)) ?? -1];
    assert(!this.isRunning && storage !== undefined, "a stopped member with a store");
    return new MemoryBackend({ storage });
  }

  /** The writes on the disk of the stopped member. */
  readStoredWrites(disk: Disk): ReturnType<typeof inspectStoredWrites> {
    return inspectStoredWrites({ disk, paths: pathsOf(DATA) }, async (directory) => {
      const storage = this.#storages[(await storageIn(disk, `${directory}/${STORAGE_FILE}`)) ?? -1];
      if (storage === undefined) throw Object.assign(new Error("no store"), { code: "ENOENT" });
      return new MemoryBackend({ storage });
    });
  }

  /** Corrupts the newest records of the store, and returns how many. */
  corruptStore(prng: Prng): number {
    return this.#serving?.damageNewest("key", 1 + prng.below(CORRUPTED_RECORDS_MAX)) ?? 0;
  }

  get isStoreCorrupt(): boolean {
    return (this.#serving?.damaged.size ?? 0) > 0;
  }

  /** Makes corrupted records readable again. */
  repairStore(): void {
    for (const storage of this.#storages) storage.damaged.clear();
  }

  /** Power loss: unsynced writes may be lost, and peers are not notified. */
  crash(): void {
    this.#end();
    this.disk.crash(this.prng);
  }

  /** Kills the process. The kernel keeps what was written and closes the peer connections. */
  kill(): void {
    const endpoint = this.#context.network.endpointOf(this.host);
    if (endpoint !== undefined) this.#context.network.announceGone(endpoint);
    this.#end();
  }

  #end(): void {
    const { process } = this;
    if (!process.hasEnded) {
      this.counts.heldRuns += process.heldRuns;
      this.counts.wrongWallReads += process.wrongWallReads;
      process.heldRuns = 0;
      process.wrongWallReads = 0;
    }
    process.end();
    this.member = undefined;
    this.#rpc = undefined;
    this.isRunning = false;
  }

  /** Stops the member gracefully. */
  async stop(): Promise<void> {
    await this.whileRunning(this.running.close());
    this.#end();
  }
}

/**
 * Returns undefined if there is no storage yet. A crash during creation may leave the file without
 * content, before anything was stored. Parsed as a number, an empty file would mean storage 0 and
 * bring back the host's first store.
 */
export async function storageIn(disk: Disk, path: string): Promise<number | undefined> {
  if (!(await disk.exists(path))) return undefined;
  const text = (await disk.readFile(path)).toString();
  if (/^\d+$/.test(text)) return Number(text);
  await disk.remove(path);
  return undefined;
}

function logger(write: (level: string, message: string, fields?: LogFields) => void): Logger {
  const self: Logger = {
    debug: () => undefined,
    info: (message, fields) => write("info", message, fields),
    warn: (message, fields) => write("warn", message, fields),
    error: (message, fields) => write("error", message, fields),
    isEnabled: (level) => level !== "debug",
    child: () => self,
  };
  return self;
}

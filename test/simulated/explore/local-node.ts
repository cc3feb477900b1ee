/**
 * One Raft node as a finite state machine, whose state is determined by its sequence of inputs.
 * Equivalent states are merged, so that a cluster state is three small numbers plus the messages in
 * flight, and each transition of each node is computed only once.
 */
import { Prng } from "#base";
import { decodeChange, isStorageMessage, RawNode, type StorageMessage } from "#raft";
import { MemoryStorage } from "#fakes/memory-storage";
import {
  type ConfChangeV2,
  type ConfState,
  emptyRaftMessage,
  encodeConfChangeV2,
  type Entry,
  EntryType,
  marshal,
  type Message,
  MessageType,
} from "#wire";

/** An input to one member: one step of the exploration. */
export type Input =
  | { readonly kind: "campaign" | "beat" | "persist" | "apply" | "crash" }
  | { readonly kind: "read"; readonly id: number }
  | { readonly kind: "change"; readonly change: ConfChangeV2 }
  | { readonly kind: "propose"; readonly data: string }
  | { readonly kind: "deliver"; readonly message: Message };

/** A member's externally visible state. */
export interface View {
  readonly role: string;
  readonly term: number;
  /** Term and content of each entry, from FIRST_INDEX + 1 on. */
  readonly log: readonly string[];
  /** How many entries of `log` the member considers committed. */
  readonly committed: number;
  /** Writes that have not reached the disk. */
  readonly pendingWrites: number;
  /** Batches of committed entries that are not applied yet. */
  readonly pendingApplies: number;
  readonly hasLeader: boolean;
}

/** A read that may be served once `entries` entries of the log are applied. */
export interface AnsweredRead {
  readonly id: number;
  readonly entries: number;
}

export interface LocalState {
  readonly id: number;
  readonly history: readonly Input[];
  readonly view: View;
  readonly steps: Map<string, LocalStep>;
}

export interface LocalStep {
  readonly next: LocalState;
  readonly sent: readonly Message[];
  readonly answered: readonly AnsweredRead[];
  /** A failed assertion or other violation; undefined for a correct member. */
  readonly breach: string | undefined;
}

export interface LocalOptions {
  /** The first configuration. Member IDs count up from 1. */
  readonly voters: readonly bigint[];
  readonly learners: readonly bigint[];
  /** Configuration changes are applied in steps of their own, some time after their commit. */
  readonly separateApplies: boolean;
  /** Writes reach the disk in steps of their own, so that a crash may lose them. */
  readonly separateWrites: boolean;
  readonly preVote: boolean;
  readonly commitInVotes: boolean;
  /** Limit on the entry bytes in one MsgApp, which always carries at least one entry. */
  readonly appendBytesMax: number;
  /** The initial disk contents, by member index. A missing one is empty. */
  readonly disks: readonly StartDisk[];
}

export interface StartDisk {
  readonly term: number;
  /** The log after FIRST_INDEX: each entry's term, with its configuration change if it has one. */
  readonly log: readonly (number | { readonly term: number; readonly change: ConfChangeV2 })[];
  /** How many entries of `log` are committed and applied. */
  readonly applied?: number;
  /** The configuration after those entries. By default it is the first one. */
  readonly config?: {
    readonly voters: readonly bigint[];
    readonly votersOutgoing: readonly bigint[];
  };
}

/** The index of the initial entry, which all logs share. */
const FIRST_INDEX = 1;

export class LocalNode {
  readonly id: bigint;
  readonly #options: LocalOptions;
  readonly #byKey = new Map<string, LocalState>();
  readonly first: LocalState;

  constructor(id: bigint, options: LocalOptions) {
    this.id = id;
    this.#options = options;
    const run = new Run(id, options);
    this.first = this.#intern(run, []);
  }

  get stateCount(): number {
    return this.#byKey.size;
  }

  step(state: LocalState, name: string, input: Input): LocalStep {
    const known = state.steps.get(name);
    if (known !== undefined) return known;
    const run = new Run(this.id, this.#options);
    for (const earlier of state.history) run.take(earlier);
    run.sent = [];
    run.answered = [];
    const breach = breachOf(() => run.take(input)) ?? run.evidence[0];
    const next = this.#intern(run, [...state.history, input]);
    const step = { next, sent: run.sent, answered: run.answered, breach };
    state.steps.set(name, step);
    return step;
  }

  #intern(run: Run, history: readonly Input[]): LocalState {
    const key = run.key;
    const known = this.#byKey.get(key);
    if (known !== undefined) return known;
    const state = { id: this.#byKey.size, history, view: run.view, steps: new Map() };
    this.#byKey.set(key, state);
    return state;
  }
}

function breachOf(run: () => void): string | undefined {
  try {
    run();
    return undefined;
  } catch (error) {
    return `assertion: ${error instanceof Error ? error.message : String(error)}`;
  }
}

/** Replays a sequence of inputs on a fresh RawNode. */
class Run {
  sent: Message[] = [];
  answered: AnsweredRead[] = [];
  evidence: string[] = [];
  readonly #id: bigint;
  readonly #options: LocalOptions;
  readonly #storage: Log;
  #node: RawNode;
  #writes: StorageMessage[] = [];
  /** Vote responses of the current campaign, which the node does not expose. */
  #votes = new Set<string>();
  #applies: StorageMessage[] = [];
  /** What has happened to a leader's pending reads, which the node does not expose either. */
  #readEvents: string[] = [];

  constructor(id: bigint, options: LocalOptions) {
    this.#id = id;
    this.#options = options;
    this.#storage = new Log(options, options.disks[Number(id) - 1]);
    this.#node = this.#start();
  }

  #start(): RawNode {
    return new RawNode({
      id: this.#id,
      storage: this.#storage,
      prng: new Prng(1),
      electionTimeoutTicks: 10,
      heartbeatTimeoutTicks: 1,
      appliedIndex: this.#storage.applied,
      appendBytesMax: this.#options.appendBytesMax,
      applyingBytesMax: 1_000,
      inflightMessagesMax: 8,
      readEpoch: 1n,
      asyncStorageWrites: true,
      preVote: this.#options.preVote,
      commitInVotes: this.#options.commitInVotes,
    });
  }

  take(input: Input): void {
    const { term: before, pendingReadCount, hardState } = this.#node.raft;
    switch (input.kind) {
      case "campaign":
        this.#node.campaign();
        break;
      case "beat":
        this.#node.raft.step(local(MessageType.BEAT, this.#id));
        break;
      case "propose":
        this.#node.propose(Buffer.from(input.data));
        break;
      case "read":
        this.#node.readIndex(Buffer.from(String(input.id)));
        break;
      case "change":
        this.#node.proposeConfChangeV2(input.change);
        break;
      case "apply":
        for (const work of this.#applies.splice(0)) this.#apply(work);
        break;
      case "deliver":
        this.#noteVote(input.message);
        this.#node.step({ ...input.message });
        break;
      case "persist":
        this.#write(this.#writes.shift());
        break;
      default:
        this.#writes = [];
        this.#applies = [];
        this.#readEvents = [];
        this.#node = this.#start();
    }
    if (this.#node.raft.term !== before) this.#votes.clear();
    this.#work();
    if (!this.#node.raft.role.includes("andidate")) this.#votes.clear();
    this.#noteReads(input, pendingReadCount, hardState.commit);
  }

  #noteReads(input: Input, pendingBefore: number, committedBefore: number): void {
    const { pendingReadCount, log } = this.#node.raft;
    const isAnswer = input.kind === "deliver" && input.message.type === MessageType.HEARTBEAT_RESP;
    if (pendingReadCount > pendingBefore || (pendingReadCount > 0 && isAnswer)) {
      const text = input.kind === "deliver" ? textOf(input.message) : (input as { id: number }).id;
      this.#readEvents.push(`${text} at ${log.committed}`);
    } else if (pendingBefore > 0 && log.committed > committedBefore) {
      this.#readEvents.push(`commit ${log.committed}`);
    }
  }

  #noteVote({ type, from, reject }: Message): void {
    const isAnswer = type === MessageType.VOTE_RESP || type === MessageType.PRE_VOTE_RESP;
    if (isAnswer) this.#votes.add(`${type}:${from}:${reject}`);
  }

  #work(): void {
    for (;;) {
      if (!this.#options.separateWrites) {
        for (const write of this.#writes.splice(0)) this.#write(write);
      }
      if (!this.#node.hasReady()) return;
      const ready = this.#node.ready();
      this.evidence.push(...ready.evidence.map(({ kind }) => `evidence: ${kind}`));
      for (const { context, index } of ready.readStates) {
        this.answered.push({ id: Number(String(context)), entries: index - FIRST_INDEX });
      }
      for (const message of ready.messages) {
        if (!isStorageMessage(message)) this.sent.push(message);
        else if (message.type === MessageType.STORAGE_APPEND) this.#writes.push(message);
        else if (this.#isAppliedLater(message)) this.#applies.push(message);
        else this.#apply(message);
      }
    }
  }

  #isAppliedLater({ entries }: StorageMessage): boolean {
    const hasChange = entries.some(({ type }) => type !== EntryType.NORMAL);
    return this.#options.separateApplies && (hasChange || this.#applies.length > 0);
  }

  /** Applies configuration changes. They are durable at once, together with the applied index. */
  #apply(work: StorageMessage): void {
    for (const entry of work.entries) {
      const change = decodeChange(entry);
      if (change === undefined || entry.index <= this.#storage.applied) continue;
      this.#storage.confState = this.#node.applyConfChange(change).confState;
      this.#storage.applied = entry.index;
    }
    this.#answer(work);
  }

  #write(work: StorageMessage | undefined): void {
    if (work === undefined) return;
    const { term, vote, commit } = work;
    const hasState = term !== 0 || vote !== 0n || commit !== 0;
    if (hasState) this.#storage.save({ term, vote, commit });
    this.#storage.append(work.entries);
    this.#answer(work);
  }

  #answer({ responses }: StorageMessage): void {
    for (const response of responses) {
      if (response.to !== this.#id) this.sent.push(response);
      else {
        this.#noteVote(response);
        this.#node.deliver(response);
      }
    }
  }

  #entries(): string[] {
    const { log } = this.#node.raft;
    const slice = log.slice(log.firstIndex(), log.lastIndex() + 1, 1_000_000);
    if (typeof slice === "string") throw new Error(`the log is ${slice}`);
    return slice.map(({ term, data }) => `${term}${data.toString()}`);
  }

  get view(): View {
    const { role, term, log } = this.#node.raft;
    return {
      role,
      term,
      log: this.#entries(),
      committed: log.committed - FIRST_INDEX,
      pendingWrites: this.#writes.length,
      pendingApplies: this.#applies.length,
      hasLeader: this.#node.raft.lead !== 0n,
    };
  }

  /** Equal for two states that behave the same on all future inputs. */
  get key(): string {
    const { raft } = this.#node;
    const { log, tracker } = raft;
    const { unstable } = log;
    const progress = tracker.ids.map((id) => {
      const { state, match, next, sentCommit, isFlowPaused, inflights, isRecentlyActive } =
        tracker.progress(id) ?? {};
      return [state, match, next, sentCommit, isFlowPaused, inflights?.count, isRecentlyActive];
    });
    return JSON.stringify([
      [raft.role, raft.term, String(raft.vote), String(raft.lead)],
      [log.committed, log.applied, log.applying, unstable.offset, unstable.inProgressTo],
      this.#entries(),
      raft.role === "leader" ? progress : [...this.#votes].sort(),
      this.#storage.text,
      [raft.pendingReadCount, this.#readEvents, raft.pendingConfIndex > log.applied],
      [...tracker.config.incoming, "/", ...tracker.config.outgoing].join(" "),
      this.#writes.map((work) => [textOf(work), work.responses.map(textOf)]),
    ]);
  }
}

/** What survives a crash. */
class Log extends MemoryStorage {
  confState: ConfState;
  /** Index of the last configuration change that was applied. */
  applied: number;
  #saved = "";

  constructor(options: LocalOptions, disk: StartDisk = { term: 1, log: [] }) {
    super();
    const none = { learners: [...options.learners], learnersNext: [], autoLeave: false };
    const first = { ...none, voters: [...options.voters], votersOutgoing: [] };
    const { voters, votersOutgoing } = disk.config ?? first;
    this.confState = { ...none, voters: [...voters], votersOutgoing: [...votersOutgoing] };
    this.applied = FIRST_INDEX + (disk.applied ?? 0);
    const metadata = { confState: first, index: FIRST_INDEX, term: 1 };
    this.applySnapshot({ data: Buffer.alloc(0), metadata });
    this.save({ term: disk.term, vote: 0n, commit: this.applied });
    this.append(disk.log.map((content, at) => entryOf(content, FIRST_INDEX + 1 + at)));
  }

  override initialState(): ReturnType<MemoryStorage["initialState"]> {
    return { hardState: super.initialState().hardState, confState: this.confState };
  }

  save(state: { term: number; vote: bigint; commit: number }): void {
    this.setHardState(state);
    this.#saved = `${state.term} ${state.vote} ${state.commit}`;
  }

  get text(): string {
    const entries = this.entries(this.firstIndex(), this.lastIndex() + 1, 1_000_000);
    const log = entries === "compacted" ? [] : entries;
    return `${this.#saved} ${this.applied} ${log.map(({ term, data }) => `${term}${data.toString()}`).join(" ")}`;
  }
}

function entryOf(content: StartDisk["log"][number], index: number): Entry {
  if (typeof content === "number") {
    return { type: EntryType.NORMAL, term: content, index, data: Buffer.alloc(0) };
  }
  const data = marshal(encodeConfChangeV2, content.change);
  return { type: EntryType.CONF_CHANGE_V2, term: content.term, index, data };
}

/** Everything in a message that a member looks at. */
export function textOf(message: Message): string {
  const { type, from, to, term, logTerm, index, commit, reject, rejectHint, entries, vote } =
    message;
  const content = entries.map((entry) => `${entry.index}.${entry.term}${entry.data.toString()}`);
  const position = `${term} ${logTerm}/${index} ${commit}`;
  const read = `${message.readTerm ?? ""} ${message.context.toString("hex")}`;
  return `${type} ${from}>${to} ${position} ${vote} ${reject} ${rejectHint} ${content} ${read}`;
}

function local(type: number, from: bigint): Message {
  return { ...emptyRaftMessage(), type, from };
}

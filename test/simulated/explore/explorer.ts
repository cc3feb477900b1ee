/**
 * A breadth-first search of every state that a few Raft nodes can reach in a bounded number of
 * steps, with any message order, loss, duplication and crashes. Each state is visited once and
 * checked against Raft's safety properties (thesis, figure 3.2). A read must get an index that
 * covers everything that any member had committed when the read began.
 *
 * A message in flight may be delivered at any later time, or never. Messages that can no longer
 * have an effect, because the receiver's term or role has moved on, are dropped.
 */
import { type ConfChangeV2, type Message, MessageType } from "#wire";
import {
  type AnsweredRead,
  type Input,
  LocalNode,
  type LocalOptions,
  type LocalState,
  textOf,
  type View,
} from "./local-node.ts";

export interface ExploreOptions extends LocalOptions {
  readonly depthMax: number;
  /** The search stops after this many states. */
  readonly statesMax: number;
  /** The search stops after this much wall time. */
  readonly secondsMax: number;
  readonly termMax: number;
  readonly proposalsMax: number;
  readonly crashesMax: number;
  /** How many messages may be delivered twice. */
  readonly duplicatesMax: number;
  readonly beatsMax: number;
  readonly readsMax: number;
  /** Configuration changes that leaders may propose, in this order. */
  readonly changes: readonly ConfChangeV2[];
  /** Inputs to member 1 before the search begins. After each, all messages are delivered. */
  readonly prelude: readonly Input[];
  /** The members that campaign, and those that read. By default all do. */
  readonly candidates?: readonly bigint[];
  readonly readers?: readonly bigint[];
  /** After the prelude, these members exchange messages only with each other. */
  readonly partition?: readonly bigint[];
}

export interface Exploration {
  readonly states: number;
  /** The number of transitions taken, including those that led to known states. */
  readonly steps: number;
  /** All states up to this depth were seen. */
  readonly depth: number;
  /** There are no more states at all within the bounds. */
  readonly isComplete: boolean;
  readonly localStates: number;
  /** The number of transitions in which a read got its index. */
  readonly answeredReads: number;
  readonly breach: { readonly text: string; readonly path: readonly string[] } | undefined;
}

interface State {
  readonly locals: readonly LocalState[];
  /** The IDs of the messages in flight, in ascending order. */
  readonly wire: readonly number[];
  readonly left: Budget;
  /** By term: the leader's index in `locals`. */
  readonly leaders: readonly (number | undefined)[];
  /** The longest log prefix that any member has considered committed. */
  readonly committed: readonly string[];
  /** For each read so far, the length of `committed` when it began. */
  readonly reads: readonly number[];
  readonly parent: State | undefined;
  readonly action: string;
}

interface Budget {
  readonly proposals: number;
  readonly crashes: number;
  readonly duplicates: number;
  readonly beats: number;
  readonly changes: number;
}

export function explore(options: ExploreOptions): Exploration {
  return new Explorer(options).run();
}

class Explorer {
  readonly #options: ExploreOptions;
  readonly #nodes: readonly LocalNode[];
  readonly #messages: Message[] = [];
  readonly #messageIds = new Map<string, number>();
  readonly #seen = new Set<string>();
  readonly #matched = new Map<string, string | undefined>();
  #next: State[] = [];
  #steps = 0;
  #answeredReads = 0;
  #partition: readonly bigint[] = [];
  #breach: Exploration["breach"];

  constructor(options: ExploreOptions) {
    this.#options = options;
    this.#nodes = [...options.voters, ...options.learners].map((id) => new LocalNode(id, options));
  }

  run(): Exploration {
    const { depthMax, statesMax, secondsMax } = this.#options;
    const endMs = performance.now() + secondsMax * 1_000;
    let frontier = [this.#afterPrelude(this.#first())];
    let depth = 0;
    let isComplete = false;
    while (depth < depthMax && this.#breach === undefined) {
      this.#next = [];
      for (const state of frontier) {
        this.#expand(state);
        const isOver = this.#seen.size > statesMax || performance.now() > endMs;
        if (this.#breach !== undefined || isOver) return this.#result(depth, false);
      }
      isComplete = this.#next.length === 0;
      if (isComplete) break;
      frontier = this.#next;
      depth += 1;
    }
    return this.#result(depth, isComplete);
  }

  #result(depth: number, isComplete: boolean): Exploration {
    const localStates = this.#nodes.reduce((sum, node) => sum + node.stateCount, 0);
    const { size } = this.#seen;
    return {
      states: size,
      steps: this.#steps,
      depth,
      isComplete,
      localStates,
      answeredReads: this.#answeredReads,
      breach: this.#breach,
    };
  }

  #first(): State {
    const { proposalsMax, crashesMax, duplicatesMax, beatsMax } = this.#options;
    const state: State = {
      locals: this.#nodes.map(({ first }) => first),
      wire: [],
      left: {
        proposals: proposalsMax,
        crashes: crashesMax,
        duplicates: duplicatesMax,
        beats: beatsMax,
        changes: this.#options.changes.length,
      },
      leaders: [],
      committed: [],
      reads: [],
      parent: undefined,
      action: "start",
    };
    this.#seen.add(keyOf(state));
    return state;
  }

  #afterPrelude(first: State): State {
    let state = first;
    const advance = (step: () => void): void => {
      this.#next = [];
      this.#seen.clear();
      step();
      state = this.#next[0] as State;
    };
    for (const [at, input] of this.#options.prelude.entries()) {
      advance(() => this.#happen(state, 0, `prelude ${at}: ${input.kind}`, input));
      while (this.#breach === undefined) {
        const writer = state.locals.findIndex(({ view }) => view.pendingWrites > 0);
        if (writer >= 0) advance(() => this.#happen(state, writer, "persist", { kind: "persist" }));
        else if (state.wire.length > 0)
          advance(() => this.#deliver(state, state.wire[0] as number));
        else break;
      }
    }
    this.#seen.clear();
    this.#partition = this.#options.partition ?? [];
    return state;
  }

  #expand(state: State): void {
    const { left, locals } = state;
    for (const [at, { view }] of locals.entries()) {
      if (this.#breach !== undefined) return;
      // With empty disks all members are alike, so only member 0 needs to start the first election.
      const isAlike = this.#options.disks.length === 0;
      const mayCampaign =
        (state.parent !== undefined || at === 0 || !isAlike) &&
        isAmong(at, this.#options.candidates);
      if (view.role !== "leader" && view.term < this.#options.termMax && mayCampaign) {
        this.#happen(state, at, "campaign", { kind: "campaign" });
      }
      if (view.role === "leader" && left.proposals > 0) {
        const data = `p${left.proposals}`;
        const spent = { ...left, proposals: left.proposals - 1 };
        this.#happen(state, at, `propose ${data}`, { kind: "propose", data }, spent);
      }
      if (view.role === "leader" && left.beats > 0) {
        this.#happen(state, at, "beat", { kind: "beat" }, { ...left, beats: left.beats - 1 });
      }
      this.#readOrChange(state, at, view);
      if (view.pendingWrites > 0) this.#happen(state, at, "persist", { kind: "persist" });
      if (left.crashes > 0 && state.parent !== undefined) {
        const spent = { ...left, crashes: left.crashes - 1 };
        this.#happen(state, at, "crash", { kind: "crash" }, spent);
      }
    }
    for (const id of state.wire) this.#deliver(state, id);
  }

  #readOrChange(state: State, at: number, view: View): void {
    const { readsMax, readers, changes } = this.#options;
    const { left, reads, committed } = state;
    if (view.hasLeader && reads.length < readsMax && isAmong(at, readers)) {
      const id = reads.length;
      const begun = { ...state, reads: [...reads, committed.length] };
      this.#happen(begun, at, `read ${id}`, { kind: "read", id }, left, state);
    }
    const change = changes[changes.length - left.changes];
    if (view.role === "leader" && change !== undefined) {
      const spent = { ...left, changes: left.changes - 1 };
      this.#happen(state, at, `change ${left.changes}`, { kind: "change", change }, spent);
    }
    if (view.pendingApplies > 0) this.#happen(state, at, "apply", { kind: "apply" });
  }

  #deliver(state: State, id: number): void {
    const message = this.#messages[id] as Message;
    const at = Number(message.to) - 1;
    const name = `deliver ${id}`;
    const input: Input = { kind: "deliver", message };
    const rest = { ...state, wire: state.wire.filter((other) => other !== id) };
    this.#happen(rest, at, name, input, state.left, state);
    if (state.left.duplicates > 0) {
      const spent = { ...state.left, duplicates: state.left.duplicates - 1 };
      this.#happen(state, at, name, input, spent);
    }
  }

  #happen(
    state: State,
    at: number,
    name: string,
    input: Input,
    left: Budget = state.left,
    parent: State = state,
  ): void {
    if (this.#breach !== undefined) return;
    this.#steps += 1;
    const { next, sent, answered, breach } = (this.#nodes[at] as LocalNode).step(
      state.locals[at] as LocalState,
      name,
      input,
    );
    const locals = state.locals.with(at, next);
    const action = `member ${at + 1}: ${input.kind === "deliver" ? textOf(input.message) : name}`;
    const wire = this.#wire(state.wire, sent, locals);
    const { reads } = state;
    const made = { ...this.#checked(state, locals, at), locals, wire, left, reads, parent, action };
    if (breach !== undefined) this.#broken(breach, made);
    for (const read of answered) this.#checkRead(read, made);
    const key = keyOf(made);
    if (this.#seen.has(key)) return;
    this.#seen.add(key);
    this.#next.push(made);
    if (this.#pendingBreach !== undefined) this.#broken(this.#pendingBreach, made);
  }

  #checkRead({ id, entries }: AnsweredRead, state: State): void {
    this.#answeredReads += 1;
    const needed = state.reads[id] as number;
    if (entries >= needed) return;
    this.#broken(`stale read: it sees ${entries} of ${needed} committed entries`, state);
  }

  #pendingBreach: string | undefined;

  #broken(text: string, state: State): void {
    const path: string[] = [];
    for (let at: State | undefined = state; at !== undefined; at = at.parent) path.push(at.action);
    this.#breach ??= { text, path: path.reverse() };
  }

  #wire(
    wire: readonly number[],
    sent: readonly Message[],
    locals: readonly LocalState[],
  ): number[] {
    const ids = new Set(wire);
    for (const message of sent) {
      if (this.#partition.includes(message.from) !== this.#partition.includes(message.to)) continue;
      const text = textOf(message);
      let id = this.#messageIds.get(text);
      if (id === undefined) {
        id = this.#messages.length;
        this.#messages.push(message);
        this.#messageIds.set(text, id);
      }
      ids.add(id);
    }
    const isAlive = (id: number): boolean => {
      const message = this.#messages[id] as Message;
      return !isDead(message, (locals[Number(message.to) - 1] as LocalState).view);
    };
    return [...ids].filter(isAlive).sort((a, b) => a - b);
  }

  /** Updates `leaders` and `committed` after a step of member `at`, and checks the invariants. */
  #checked(
    state: State,
    locals: readonly LocalState[],
    at: number,
  ): Pick<State, "leaders" | "committed"> {
    let { leaders, committed } = state;
    this.#pendingBreach = undefined;
    const fail = (text: string): void => {
      this.#pendingBreach ??= text;
    };
    const { view } = locals[at] as LocalState;
    if (view.role === "leader" && leaders[view.term] !== at) {
      if (leaders[view.term] !== undefined) fail(`election safety: two leaders in ${view.term}`);
      const isComplete = committed.every((entry, index) => view.log[index] === entry);
      if (!isComplete)
        fail(`leader completeness: ${view.log.join(" ")} lacks ${committed.join(" ")}`);
      const more = [...leaders];
      more[view.term] = at;
      leaders = more;
    }
    for (let index = 0; index < view.committed; index += 1) {
      const entry = view.log[index] as string;
      if (index >= committed.length) committed = [...committed, entry];
      else if (committed[index] !== entry) {
        fail(`state machine safety: ${entry} and ${committed[index]} committed at ${index}`);
      }
    }
    for (const [other, local] of locals.entries()) {
      const problem = other === at ? undefined : this.#matching(locals, at, other, local);
      if (problem !== undefined) fail(problem);
    }
    return { leaders, committed };
  }

  #matching(
    locals: readonly LocalState[],
    at: number,
    other: number,
    local: LocalState,
  ): string | undefined {
    const mine = locals[at] as LocalState;
    const key = `${at}.${mine.id} ${other}.${local.id}`;
    if (this.#matched.has(key)) return this.#matched.get(key);
    const problem = logMatching(mine.view.log, local.view.log);
    this.#matched.set(key, problem);
    return problem;
  }
}

function isAmong(at: number, ids: readonly bigint[] | undefined): boolean {
  return ids?.includes(BigInt(at + 1)) ?? true;
}

/** Whether the message can never again have an effect on its receiver. */
function isDead({ type, term }: Message, { role, term: own }: View): boolean {
  // A read request carries no term, and is relayed by a member that no longer leads.
  if (type === MessageType.READ_INDEX) return false;
  if (term !== own) return term < own;
  // Within one term, a non-candidate never becomes a candidate, and a follower never leads.
  if (type === MessageType.VOTE_RESP) return role !== "candidate";
  const isToLeader = type === MessageType.APP_RESP || type === MessageType.HEARTBEAT_RESP;
  return isToLeader && role === "follower";
}

/** Two logs with the same entry at an index are the same up to there. */
function logMatching(a: readonly string[], b: readonly string[]): string | undefined {
  let isMatched = false;
  for (let at = Math.min(a.length, b.length) - 1; at >= 0; at -= 1) {
    const isSame = Number.parseInt(a[at] as string, 10) === Number.parseInt(b[at] as string, 10);
    if (isSame && a[at] !== b[at]) return `log matching: ${a.join(" ")} and ${b.join(" ")}`;
    if (isMatched && !isSame) return `log matching: ${a.join(" ")} and ${b.join(" ")}`;
    isMatched ||= isSame;
  }
  return undefined;
}

function keyOf({ locals, wire, left, leaders, committed, reads }: State): string {
  return [locals.map(({ id }) => id), wire, Object.values(left), leaders, committed, reads].join(
    "|",
  );
}

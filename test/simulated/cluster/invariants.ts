/** Invariants that must hold throughout a run, under any faults; a violation fails it at once. */
import { type AppliedPoint, CLUSTER_LINEAGE_HEAD, type Table } from "#backend";
import { MemoryBackend, type MemoryBackendOptions } from "#fakes/memory-backend";
import { crc32c } from "#base";
import type { NetworkEvent } from "#fakes";
import {
  ENTRY_DIGEST_BYTES,
  type Entry,
  EntryType,
  keyValueKey,
  type Message,
  MessageType,
  readRaftRequestHeader,
} from "#wire";
import type { HistoryEvent } from "../../support/model/history.ts";
import { deletedPair } from "../../support/model/specification.ts";
import { pairOf } from "./model-messages.ts";

/** A row of the store's `key` table, which holds the MVCC revisions. */
interface Row {
  readonly key: Buffer;
  readonly value: Buffer;
}

/** What one entry did to the store. */
interface Effects {
  readonly text: string;
  readonly rows: readonly Row[];
}

/** Length of a revision in table `key`; a tombstone has an extra marker byte. */
const REVISION_BYTES = 17;

interface AppliedEntry {
  readonly term: number;
  readonly effects: string;
  readonly by: string;
}

export class Invariants {
  /** Term -> who acted as its leader. */
  readonly leaders = new Map<number, bigint>();
  /** Index -> the entry's effects on the first member that applied it. */
  readonly applied = new Map<number, AppliedEntry>();
  /** Revision -> what the first member to apply it changed, as clients see it. */
  readonly chronicle = new Map<number, readonly HistoryEvent[]>();
  readonly breaches: string[] = [];
  /** Each time that a member or an agent asked an operator to choose between two timelines. */
  readonly forkReports: string[] = [];
  /** The run has forked the timeline on purpose, so terms and indexes no longer name one thing. */
  mayFork = false;
  /** "index/term" -> the lineage mark of the first member that stored one there. */
  readonly #marks = new Map<string, { readonly mark: string; readonly by: string }>();
  /** "member/term" -> the candidate that the member voted for in that term. */
  readonly #votes = new Map<string, bigint>();
  /** Members that misapply entries on purpose, whose effects are not checked. */
  readonly excused = new Set<string>();
  /** "index/term" -> the term of the entry before it, and its content. */
  readonly #logs = new Map<string, { readonly before: number; readonly entry: Entry }>();
  /** Request ID -> the applied entry that has it. */
  readonly #requests = new Map<string, Entry>();

  /** Election safety: at most one leader per term, and one vote per member and term. */
  network({ fate, message }: NetworkEvent): void {
    if (this.mayFork) return;
    if (fate === "sent" && message.type === MessageType.VOTE_RESP) this.#vote(message);
    if (fate !== "sent" || !isLeaders(message)) return;
    if (message.type === MessageType.APP) this.#append(message);
    const known = this.leaders.get(message.term);
    if (known === undefined) this.leaders.set(message.term, message.from);
    else if (known !== message.from) {
      this.breaches.push(
        `leader: two leaders in term ${message.term}: ${known} and ${message.from}`,
      );
    }
  }

  #vote({ from, to, term, reject }: Message): void {
    if (reject) return;
    const vote = `${from}/${term}`;
    const known = this.#votes.get(vote);
    if (known === undefined) this.#votes.set(vote, to);
    else if (known !== to) {
      this.breaches.push(`leader: ${from} voted twice in term ${term}: for ${known} and ${to}`);
    }
  }

  /** Log matching: an index and term identify one entry, and the term of its predecessor. */
  #append({ entries, logTerm }: Message): void {
    let before = logTerm;
    for (const entry of entries) {
      const place = `${entry.index}/${entry.term}`;
      const known = this.#logs.get(place);
      if (known === undefined) this.#logs.set(place, { before, entry });
      else if (known.before !== before || !known.entry.data.equals(entry.data)) {
        this.breaches.push(`log matching: two different logs up to ${place}`);
      }
      before = entry.term;
    }
  }

  /** State machine safety: the same entry and the same effects at an index, everywhere. */
  entryApplied(by: string, { index, term }: AppliedPoint, effects: Effects): void {
    if (this.mayFork || this.excused.has(by)) return;
    const known = this.applied.get(index);
    if (known === undefined) {
      this.applied.set(index, { term, effects: effects.text, by });
      this.#chronicle(effects.rows);
      this.#atMostOnce(this.#logs.get(`${index}/${term}`)?.entry);
      return;
    }
    if (known.term !== term) {
      this.breaches.push(
        `state machine: index ${index}: term ${known.term} at ${known.by}, ${term} at ${by}`,
      );
    } else if (known.effects !== effects.text) {
      this.breaches.push(
        `state machine: index ${index}: ${known.effects} at ${known.by}, ${effects.text} at ${by}`,
      );
    }
  }

  /** No replicated request is applied at two indexes, even if no client could tell. */
  #atMostOnce(entry: Entry | undefined): void {
    const header = { memberPrefix: 0, sequence: 0, username: "", authRevision: 0 };
    if (entry?.type !== EntryType.NORMAL || !readRaftRequestHeader(entry.data, header)) return;
    const id = `${header.memberPrefix}/${header.sequence}`;
    const known = this.#requests.get(id);
    this.#requests.set(id, entry);
    if (known === undefined || known.index === entry.index) return;
    // An ID can recur after a clock was set back. Either entry may end with a leader's digest.
    const length = Math.max(known.data.length, entry.data.length) - ENTRY_DIGEST_BYTES;
    if (!known.data.subarray(0, length).equals(entry.data.subarray(0, length))) return;
    this.breaches.push(`at most once: request ${id} is at ${known.index} and at ${entry.index}`);
  }

  /** Members have the same lineage mark at an index, even one that has misapplied an entry. */
  markStored(by: string, head: Buffer): void {
    if (this.mayFork || this.excused.has(by)) return;
    const { index, term, next, span } = JSON.parse(head.toString());
    const [place, mark] = [`${index}/${term}`, JSON.stringify({ next, span })];
    const known = this.#marks.get(place);
    if (known === undefined) this.#marks.set(place, { mark, by });
    else if (known.mark !== mark) {
      this.breaches.push(`lineage: index ${index}: ${known.mark} at ${known.by}, ${mark} at ${by}`);
    }
  }

  #chronicle(rows: readonly Row[]): void {
    const events = new Map<number, HistoryEvent[]>();
    for (const { key, value } of rows) {
      const revision = Number(key.readBigUInt64BE(0));
      const list = events.get(revision) ?? [];
      events.set(revision, list);
      if (key.length === REVISION_BYTES) list.push({ type: "put", pair: pairOf(value) });
      else list.push({ type: "delete", pair: deletedPair(keyValueKey(value), revision) });
    }
    for (const [revision, list] of events) {
      if (this.chronicle.has(revision)) this.breaches.push(`revision ${revision} was made twice`);
      this.chronicle.set(revision, list);
    }
  }

  /** Records a violation: every entry must advance the applied index by exactly one. */
  jumped(by: string, from: number, to: number): void {
    if (this.excused.has(by)) return;
    this.breaches.push(`state machine: ${by} went from index ${from} to ${to} at once`);
  }

  /** Records a violation: a member must not fail while its disk is intact. */
  fatal(by: string, error: Error): void {
    this.breaches.push(`member failed: ${by}: ${error.stack ?? error.message}`);
  }

  check(): void {
    if (this.breaches.length > 0) throw new Error(`breach: ${this.breaches.join("; ")}`);
  }
}

function isLeaders({ type }: Message): boolean {
  return (
    type === MessageType.APP || type === MessageType.HEARTBEAT || type === MessageType.TIMEOUT_NOW
  );
}

export interface WatchedBackendOptions extends MemoryBackendOptions {
  readonly name: string;
  readonly invariants: Invariants;
  /** The deliberately misapplied entry whose effects are in this store, if any. */
  readonly strike: () => { readonly index: number; effects: string | undefined } | undefined;
  /** Schedules the completion of a batch commit. */
  readonly later: (run: () => void) => void;
}

/** A backend whose commits take time, and which reports each entry's effects to the invariants. */
export class WatchedBackend extends MemoryBackend {
  readonly #options: WatchedBackendOptions;
  #effects: string[] = [];
  #rows: Row[] = [];

  constructor(options: WatchedBackendOptions) {
    super({ ...options, settle: "manual" });
    this.#options = options;
  }

  override put(table: Table, key: Buffer, value: Buffer): number {
    const checksum = super.put(table, key, value);
    if (isEffect(table, key)) this.#effects.push(effect(table, key, value));
    if (table === "key") this.#rows.push({ key: Buffer.from(key), value: Buffer.from(value) });
    if (table === "cluster" && key.equals(CLUSTER_LINEAGE_HEAD))
      this.#options.invariants.markStored(this.#options.name, value);
    return checksum;
  }

  override delete(table: Table, key: Buffer): void {
    super.delete(table, key);
    // Each member compacts at its own pace, so those deletions are not effects of an entry.
    if (isEffect(table, key) && table !== "key") this.#effects.push(effect(table, key, undefined));
  }

  override setApplied(point: AppliedPoint): void {
    const { index } = this.applied;
    // The applied index jumps when a store is filled from a snapshot.
    const isNext = point.index === index + 1;
    super.setApplied(point);
    const text = this.#effects.join(",");
    const rows = this.#rows;
    this.#effects = [];
    this.#rows = [];
    const { name, invariants, strike } = this.#options;
    const struck = strike();
    if (struck !== undefined) {
      if (struck.index === point.index) struck.effects ??= text;
      return;
    }
    if (index > 0 && point.index !== index && !isNext) invariants.jumped(name, index, point.index);
    if (isNext) invariants.entryApplied(name, point, { text, rows });
  }

  override commit(): Promise<void> {
    const done = super.commit();
    this.#options.later(() => this.settleOldest());
    return done;
  }
}

const OWN_META = new Set(["consistent_index", "term", "finishedCompactRev", "holdfast_digest2"]);

function isEffect(table: Table, key: Buffer): boolean {
  // Like the state digest, the lineage is written with each commit and not by an entry.
  if (table === "cluster") return !key.latin1Slice().startsWith("lineage");
  return table !== "local" && !(table === "meta" && OWN_META.has(key.latin1Slice()));
}

function effect(table: Table, key: Buffer, value: Buffer | undefined): string {
  const content = value === undefined ? "gone" : `${value.length}:${crc32c(0, value)}`;
  return `${table}/${key.toString("hex")}=${content}`;
}

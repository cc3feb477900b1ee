/**
 * Updates a store's lineage as entries are applied. It looks only at the entries and not at their
 * effects, so a member whose state has diverged still computes the same span names as its peers.
 *
 * The lineage is two rows of the table `cluster`, outside the state digest. The small head row
 * changes with every commit, and holds the applied index. A stale head shows that entries were
 * applied without a lineage, as by etcd.
 */
import { type AppliedPoint, type Backend, CLUSTER_LINEAGE, CLUSTER_LINEAGE_HEAD } from "#backend";
import { assert } from "#base";
import { count, type Infer, object, oneOf, parseAs } from "#schema";
import type { AuthRequest, RaftOperation, RaftRequest } from "#wire";
import {
  abridged,
  EMPTY_LINEAGE,
  type Lineage,
  parseLineage,
  SPAN,
  spanName,
  SPANS,
  SPANS_MAX,
  withDecision,
} from "./lineage.ts";

type Head = Infer<typeof HEAD>;
const HEAD = object({
  index: count,
  term: count,
  revision: count,
  /**
   * What the next write does: it "extends" `span`, "begins" a new span, or stays "unnamed" because
   * this member did not see the start of the current span.
   */
  next: oneOf("extends", "begins", "unnamed"),
  /** The newest span, if the main lineage row does not include it yet. */
  span: SPAN.optional(),
});

const AUTH_READS: readonly AuthRequest["type"][] = [
  "authenticate",
  "status",
  "userGet",
  "userList",
  "roleGet",
  "roleList",
];

type Rows = Pick<Backend, "applied" | "get">;

/**
 * Whether an entry is a write whose loss would matter to a client. Housekeeping is excluded,
 * because both sides of a fork compact, and expire the leases and v2 keys that nobody renews.
 */
function isWrite(operation: RaftOperation): boolean {
  switch (operation.kind) {
    case "put":
    case "txn":
    case "deleteRange":
    case "leaseGrant":
      return true;
    case "leaseRevoke":
      return operation.isExpiry !== true;
    case "auth":
      return !AUTH_READS.includes(operation.auth.type);
    case "quota":
      return operation.action !== "count";
    case "v2":
      return operation.request.method !== "SYNC";
    case "alarm":
    case "clusterVersionSet":
    case "compaction":
    case "downgradeInfoSet":
    case "leaseCheckpoint":
    case "memberAttributesSet":
    case "range":
    case "unknown":
    case "v2FromEtcd":
      return false;
  }
}

export class LineageRecorder {
  #past: Lineage;
  #span: { readonly name: string; index: number; writes: number } | undefined;
  #next: Head["next"];
  #index: number;
  #term: number;
  #revision: number;
  #savedPast: Lineage | undefined;
  #savedIndex: number;

  /** Loads the lineage from a store. `revision` is the store's revision, if the caller knows it. */
  static open(rows: Rows, revision = 1): LineageRecorder {
    const { index, term } = rows.applied;
    const head = parseAs(HEAD, rows.get("cluster", CLUSTER_LINEAGE_HEAD)?.toString() ?? "");
    const past = parseLineage(rows.get("cluster", CLUSTER_LINEAGE)?.toString());
    if (past !== undefined && head?.index === index && head.term === term)
      return new LineageRecorder(past, head);
    const unknown = { ...EMPTY_LINEAGE, waived: past?.waived ?? [], unnamedUpTo: index };
    return new LineageRecorder(unknown, { index, term, revision, next: "unnamed" });
  }

  private constructor(past: Lineage, { index, term, revision, next, span }: Head) {
    this.#past = past;
    this.#span = span && { ...span };
    this.#next = next;
    this.#index = index;
    this.#term = term;
    this.#revision = revision;
    this.#savedIndex = index;
  }

  get current(): Lineage {
    const past = this.#past;
    const spans = this.#span === undefined ? past.spans : [...past.spans, { ...this.#span }];
    return { ...past, spans, revision: this.#revision };
  }

  /** Returns an independent copy, for recording entries that the store has not applied. */
  copy(): LineageRecorder {
    return new LineageRecorder(this.#past, this.#head());
  }

  /**
   * Adds an entry to the lineage. Call for every entry, in order. `revision` is the store's
   * revision after the entry, if known. A second call for the same entry only corrects the
   * revision.
   */
  record(index: number, term: number, request?: RaftRequest, revision?: number): void {
    this.#revision = revision ?? this.#revision;
    if (index <= this.#index) return;
    if (term !== this.#term) this.#next = "begins";
    this.#index = index;
    this.#term = term;
    if (request === undefined) return;
    const { operation } = request;
    const counts = isWrite(operation);
    if (revision === undefined && (counts || operation.kind === "leaseRevoke")) this.#revision += 1;
    if (counts) return this.#write(request);
    if (operation.kind !== "memberAttributesSet") return;
    if (operation.waived !== undefined) this.#discard(request, operation.waived);
    // Begin a new span when a member publishes its attributes, which it does at each start. A newly
    // upgraded member missed the start of the current span, so it can record writes only from the
    // next span on.
    else if (operation.fleet === undefined) this.#next = "begins";
  }

  #write(request: RaftRequest): void {
    const index = this.#index;
    if (this.#next === "extends") {
      assert(this.#span !== undefined, "lineage: only an open span is extended");
      this.#span.index = index;
      this.#span.writes += 1;
    } else if (this.#next === "begins") {
      this.#past = abridged(this.current, SPANS_MAX);
      this.#span = { name: spanName(this.#seedOf(request)), index, writes: 1 };
      this.#next = "extends";
    } else {
      this.#past = { ...this.#past, unnamedUpTo: index };
    }
  }

  #discard(request: RaftRequest, json: string): void {
    const waived = parseAs(SPANS, json) ?? [];
    const decision = { seed: this.#seedOf(request), index: this.#index, waived };
    this.#past = withDecision(this.current, decision);
    this.#span = undefined;
    this.#next = "begins";
  }

  /**
   * Returns the seed from which a new span's name is derived. It includes the request ID, because
   * two clones of a member can write at the same term and index.
   */
  #seedOf({ header }: RaftRequest): string {
    return `${this.#term} ${this.#index} ${header.memberPrefix} ${header.sequence}`;
  }

  #head(): Head {
    const [index, term, revision] = [this.#index, this.#term, this.#revision];
    return { index, term, revision, next: this.#next, span: this.#span };
  }

  /** Writes the lineage rows that have changed. Call before each commit of the store. */
  save(backend: Pick<Backend, "put">): void {
    if (this.#index === this.#savedIndex) return;
    if (this.#past !== this.#savedPast) putRow(backend, CLUSTER_LINEAGE, this.#past);
    putRow(backend, CLUSTER_LINEAGE_HEAD, this.#head());
    this.#savedPast = this.#past;
    this.#savedIndex = this.#index;
  }
}

/** Stores the lineage of a new incarnation, whose log begins after `point`. */
export function writeLineage(
  backend: Pick<Backend, "put">,
  lineage: Lineage,
  { index, term }: AppliedPoint,
): void {
  putRow(backend, CLUSTER_LINEAGE, lineage);
  putRow(backend, CLUSTER_LINEAGE_HEAD, {
    index,
    term,
    revision: lineage.revision,
    next: "begins",
  });
}

function putRow(backend: Pick<Backend, "put">, key: Buffer, row: Head | Lineage): void {
  backend.put("cluster", key, Buffer.from(JSON.stringify(row)));
}

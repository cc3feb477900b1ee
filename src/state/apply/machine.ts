/**
 * The state machine: the only writer of the replicated state.
 *
 * Every member must treat an entry identically, whatever it contains. The proposer's validation is
 * therefore repeated here where an effect depends on it, and an invalid entry fails with the same
 * error everywhere. An entry that this version does not understand never gets here
 * (decode-entry.ts). Backend errors, such as a checksum failure, propagate to the caller.
 *
 * Covers AP-01 to AP-08.
 */
import type { AlarmSet } from "#alarm";
import { Authorizer, type AuthStore, type Caller } from "#auth";
import { type Backend, CLUSTER_VERSION } from "#backend";
import { assert, type Sliced, SlicedTask, type Wait, waitFor, WorkBudget } from "#base";
import { Code, EtcdError, errors } from "#errors";
import type { Applied } from "#feature";
import type { Lessor } from "#lease";
import { LineageRecorder } from "#lineage";
import type { KeyAt, RevisionChanges, Store, WriteTransaction } from "#mvcc";
import { type Excess, quotaRefusalOf, type QuotaTable, type Tally } from "#quotas";
import type { V2Store } from "#v2store";
import {
  type CompactionRequest,
  type ConfState,
  type DeleteRangeRequest,
  type MemberAttributes,
  type OperationOf,
  type PutRequest,
  type RaftRequest,
  type RaftRequestHeader,
  type RangeRequest,
  RECORD_NAMES,
  type RequestOp,
  type TxnRequest,
} from "#wire";
import { FeaturesInUse } from "./features-in-use.ts";
import { BootstrapRecord } from "./bootstrap-record.ts";
import { decodeConfStateRow, encodeConfStateRow, META_CONF_STATE } from "./conf-state.ts";
import { costOfTxn } from "./cost.ts";
import { MemberTable } from "./member-table.ts";
import { hasKnownSort } from "./range.ts";
import { ResponseRecords, responseTooLarge } from "./response-records.ts";
import { type ApplySettings, DEFAULT_APPLY_SETTINGS } from "./settings.ts";
import {
  FEATURE_OF_KIND,
  FEATURE_ROWS,
  type FeatureKind,
  type FeatureResult,
  openStates,
  type StateParts,
  type States,
} from "./stored-features.ts";
import {
  checkRange,
  decide,
  executeDelete,
  executePut,
  operationsOn,
  TxnRun,
  viewOf,
} from "./txn.ts";
import type {
  Applying,
  ApplyOutcome,
  ApplyResponse,
  DowngradeInfo,
  Machine,
  MemberRecord,
} from "./types.ts";

/** The result for an entry at or below the applied index (AP-01). */
export const ALREADY_APPLIED = new EtcdError(
  "AlreadyApplied",
  Code.INTERNAL,
  "holdfast: the entry was applied before",
);

const DOWNGRADE = Buffer.from("downgrade");
/** Key in table `cluster` of the incarnation: a random ID (16 hex digits), renewed by a restore. */
export const CLUSTER_INCARNATION = Buffer.from("incarnation");
const INCARNATION_PATTERN = /^[0-9a-f]{16}$/;
const NO_DOWNGRADE: DowngradeInfo = { enabled: false, targetVersion: "" };
const VERSION_PATTERN = /^\d{1,5}\.\d{1,5}\.\d{1,5}$/;

export interface MachineParts extends StateParts {
  readonly settings?: ApplySettings;
}

export function createMachine(parts: MachineParts): Machine {
  return new StateMachine(parts);
}

class StateMachine implements Machine {
  readonly stored: States;
  readonly auth: AuthStore;
  readonly authorizer: Authorizer;
  readonly v2: V2Store;
  readonly quotas: QuotaTable;
  readonly bootstrap: BootstrapRecord;
  readonly lineage: LineageRecorder;
  readonly #backend: Backend;
  readonly #store: Store;
  readonly #lessor: Lessor;
  readonly #alarms: AlarmSet;
  readonly #members: MemberTable;
  readonly #settings: ApplySettings;
  readonly #budget: WorkBudget;
  clusterVersion: string | undefined;
  downgrade: DowngradeInfo;
  incarnation: string | undefined;
  lastTxnPath: readonly boolean[] = [];
  /** Tracks the open transaction's effect on quota usage, if any prefix has a quota. */
  #tally: Tally | undefined;
  readonly #featuresInUse: FeaturesInUse;
  onChanges: (changes: RevisionChanges) => void = () => {};

  constructor(parts: MachineParts) {
    this.#backend = parts.backend;
    this.#store = parts.store;
    this.#lessor = parts.lessor;
    this.#alarms = parts.alarms;
    this.#settings = parts.settings ?? DEFAULT_APPLY_SETTINGS;
    this.#budget = new WorkBudget(this.#settings.sliceUnits);
    this.stored = openStates(parts);
    this.v2 = this.stored.v2;
    this.quotas = this.stored.quota;
    this.auth = this.stored.auth;
    this.authorizer = new Authorizer(this.auth, (id) => parts.store.leasedKeys(id) ?? []);
    this.#members = new MemberTable(parts.backend);
    this.bootstrap = new BootstrapRecord(parts.backend, () => this.holdsData);
    this.lineage = LineageRecorder.open(parts.backend, parts.store.currentRevision);
    this.clusterVersion = parts.backend.get("cluster", CLUSTER_VERSION)?.toString();
    this.#featuresInUse = new FeaturesInUse(this.stored);
    this.incarnation = parts.backend.get("cluster", CLUSTER_INCARNATION)?.toString();
    this.downgrade = decodeDowngrade(parts.backend.get("cluster", DOWNGRADE)?.toString() ?? "");
  }

  apply(index: number, term: number, request: RaftRequest, isWaited: boolean): ApplyOutcome {
    return SlicedTask.finish(this.#start(index, term, request, isWaited));
  }

  applyInSlices(index: number, term: number, request: RaftRequest, isWaited: boolean): Applying {
    return this.#start(index, term, request, isWaited);
  }

  get lastWork(): number {
    return this.#budget.spent;
  }

  #start(index: number, term: number, request: RaftRequest, isWaited: boolean): Applying {
    this.#budget.reset();
    if (index <= this.#backend.applied.index) return ALREADY_APPLIED;
    const revision = this.#store.currentRevision;
    const outcome = this.#dispatch(index, request, isWaited);
    if (Symbol.iterator in outcome)
      return SlicedTask.start(this.#complete(index, term, request, outcome));
    this.#assertRevision(revision, outcome);
    this.#setApplied(index, term, request);
    return outcome;
  }

  *#complete(
    index: number,
    term: number,
    request: RaftRequest,
    work: Sliced<ApplyOutcome>,
  ): Sliced<ApplyOutcome> {
    const revision = this.#store.currentRevision;
    const outcome = yield* work;
    assert(index > this.appliedIndex, "apply: an entry must not overtake a partly applied one");
    this.#assertRevision(revision, outcome);
    this.#featuresInUse.record();
    this.bootstrap.enterTerm(term);
    this.#setApplied(index, term, request);
    return outcome;
  }

  #assertRevision(before: number, outcome: ApplyOutcome): void {
    const revision = this.#store.currentRevision;
    if (revision === before) return;
    assert(revision === before + 1, "apply: an entry must make at most one revision");
    assert(!(outcome instanceof EtcdError), "apply: a refused entry must not make a revision");
  }

  advance(index: number, term: number): void {
    if (index <= this.#backend.applied.index) return;
    // Each term begins with an empty entry, which is applied through this method. So this is where
    // the bootstrap record learns that the first leader has been elected.
    this.bootstrap.enterTerm(term);
    this.#setApplied(index, term, undefined);
  }

  #setApplied(index: number, term: number, request: RaftRequest | undefined): void {
    this.lineage.record(index, term, request, this.#store.currentRevision);
    this.#backend.setApplied({ index, term });
  }

  get holdsData(): boolean {
    if (this.#store.currentRevision > 1) return true;
    return FEATURE_ROWS.some((feature) => feature.holdsData(this.stored[feature.name]));
  }

  get appliedIndex(): number {
    return this.#backend.applied.index;
  }

  members(): readonly MemberRecord[] {
    return this.#members.list();
  }

  putMember(member: MemberRecord): void {
    this.#members.put(member);
  }

  removeMember(id: bigint, isForced = false): void {
    this.#members.remove(id, isForced);
  }

  confState(): ConfState | undefined {
    const row = this.#backend.get("meta", META_CONF_STATE);
    return row === undefined ? undefined : decodeConfStateRow(row);
  }

  putConfState(state: ConfState): void {
    this.#backend.put("meta", META_CONF_STATE, encodeConfStateRow(state));
  }

  get removedMembers(): ReadonlySet<bigint> {
    return this.#members.removed;
  }

  isRemovedMember(id: bigint): boolean {
    return this.#members.isRemoved(id);
  }

  wasForcedOut(id: bigint): boolean {
    return this.#members.wasForcedOut(id);
  }

  /** Runs the operation as the user in `header`. An unhandled kind is a compile error. */
  #dispatch(
    index: number,
    { header, operation }: RaftRequest,
    isWaited: boolean,
  ): ApplyOutcome | Sliced<ApplyOutcome> {
    switch (operation.kind) {
      case "put": {
        const { put } = operation;
        const wait = this.#store.isCold ? this.#prefetchOld([operation], isWaited) : undefined;
        if (wait === undefined) return this.#put(put, header, isWaited);
        return after(wait, () => this.#put(put, header, isWaited));
      }
      case "deleteRange":
        return this.#deleteRange(operation.deleteRange, header, isWaited);
      case "txn":
        return this.#txn(operation.txn, header, isWaited);
      case "range":
        return this.#range(operation.range, header, isWaited);
      case "compaction":
        return this.#compact(operation.compaction);
      case "clusterVersionSet":
        return this.#setClusterVersion(operation.version, operation.incarnation);
      case "memberAttributesSet":
        for (const name of RECORD_NAMES) this.stored[name].apply(operation[name]);
        this.#featuresInUse.record();
        return this.#setAttributes(operation.memberId, operation.attributes);
      case "downgradeInfoSet":
        return this.#setDowngrade(operation.enabled, operation.version);
      case "v2FromEtcd":
        return { kind: "v2", outcome: undefined };
      case "unknown":
        return errors.NotCapable;
      default:
        return this.#applyFeature(index, operation, header);
    }
  }

  #applyFeature(index: number, operation: OperationOf<FeatureKind>, caller: RaftRequestHeader) {
    const feature = FEATURE_OF_KIND.get(operation.kind);
    assert(feature !== undefined, "apply: a feature must list every kind of entry that it has");
    const applied = feature.entries.apply(this.stored[feature.name], operation, {
      index,
      caller,
      authorizer: this.authorizer,
      isAuthEnabled: this.auth.isEnabled,
      alarms: this.#alarms,
      budget: this.#budget,
      store: this.#store,
      begin: () => this.#begin(),
      publish: (tx) => this.#publish(tx),
    }) as Applied<FeatureResult>;
    if (!(Symbol.iterator in applied)) this.#featuresInUse.record();
    return applied;
  }

  /** Prefetches the old records that the puts among `operations` will read. */
  #prefetchOld(operations: readonly RequestOp[], isWaited: boolean): Wait {
    const keys: KeyAt[] = [];
    for (const operation of operations) {
      if (operation.kind !== "put") continue;
      const { key, ignoreValue, ignoreLease, prevKv } = operation.put;
      const isRead = ignoreValue || ignoreLease || (prevKv && isWaited);
      if (isRead || this.quotas.limitsPrefixes) keys.push({ key, revision: 0 });
    }
    return keys.length === 0 ? undefined : this.#store.prefetchKeys(keys);
  }

  #put(put: PutRequest, caller: Caller, isWaited: boolean): ApplyOutcome {
    if (this.#alarms.isCorrupt) return errors.Corrupt;
    if (this.#alarms.isCapped) return errors.NoSpace;
    const denial = this.authorizer.checkPut(caller, put);
    if (denial !== undefined) return denial;
    if (put.key === "") return errors.EmptyKey;
    if (put.lease !== 0n && !this.#lessor.has(put.lease)) return errors.LeaseNotFound;
    if (put.ignoreValue || put.ignoreLease) {
      if (this.#store.get(put.key, 0) === undefined) return errors.KeyNotFound;
    }
    const excess = this.quotas.limitsPrefixes ? this.quotas.checkPut(put) : undefined;
    if (excess !== undefined) return this.#quotaRefusal(excess, caller);
    const tx = this.#begin();
    const response = executePut(tx, put, isWaited);
    this.#publish(tx);
    return { kind: "put", put: response };
  }

  *#deleteRange(
    request: DeleteRangeRequest,
    caller: Caller,
    isWaited: boolean,
  ): Sliced<ApplyOutcome> {
    if (this.#alarms.isCorrupt) return errors.Corrupt;
    const denial = this.authorizer.checkDelete(caller, request);
    if (denial !== undefined) return denial;
    if (request.key === "") return errors.EmptyKey;
    const records = this.#recordsFor(isWaited);
    const tx = this.#begin();
    const deleteRange = yield* executeDelete(tx, request, records, this.#budget);
    if (records !== undefined) yield* records.read();
    this.#publish(tx);
    return withinLimits({ kind: "deleteRange", deleteRange }, records);
  }

  *#txn(request: TxnRequest, caller: Caller, isWaited: boolean): Sliced<ApplyOutcome> {
    if (this.#alarms.isCorrupt) return errors.Corrupt;
    if (this.#alarms.isCapped && costOfTxn(request) > 0) return errors.NoSpace;
    const denial = this.authorizer.checkTxn(caller, request);
    if (denial !== undefined) return denial;
    const store = this.#store;
    const budget = this.#budget;
    const path: boolean[] = [];
    this.lastTxnPath = path;
    yield* decide(path, viewOf(store), request, budget);
    const records = this.#recordsFor(isWaited);
    const run = new TxnRun({ store, leases: this.#lessor, path, records, budget });
    const refusal = run.check(request);
    if (refusal !== undefined) return refusal;
    if (store.isCold) yield* waitFor(this.#prefetchOld(operationsOn(request, path), isWaited));
    if (this.quotas.limitsPrefixes) {
      const excess = yield* this.quotas.checkTxn(operationsOn(request, path), budget);
      if (excess !== undefined) return this.#quotaRefusal(excess, caller);
    }
    const tx = this.#begin();
    const txn = yield* run.execute(tx, request);
    txn.revision = tx.revision;
    if (records !== undefined) yield* records.read();
    this.#publish(tx);
    return withinLimits({ kind: "txn", txn }, records);
  }

  *#range(request: RangeRequest, caller: Caller, isWaited: boolean): Sliced<ApplyOutcome> {
    if (this.#alarms.isCorrupt) return errors.Corrupt;
    const denial = this.authorizer.checkRange(caller, "read", request.key, request.rangeEnd);
    if (denial !== undefined) return denial;
    if (request.key === "") return errors.EmptyKey;
    if (!hasKnownSort(request)) return errors.InvalidSortOption;
    const view = viewOf(this.#store);
    const records = this.#recordsFor(isWaited);
    if (records === undefined) {
      return { kind: "range", range: { revision: view.revision, kvs: [], more: false, count: 0 } };
    }
    const refusal = request.revision > 0 ? checkRange(this.#store, request) : undefined;
    if (refusal !== undefined) return refusal;
    const range = yield* records.range(view, request);
    yield* records.read();
    return withinLimits({ kind: "range", range }, records);
  }

  #quotaRefusal(excess: Excess, caller: Caller): EtcdError {
    return quotaRefusalOf(
      excess,
      (key, rangeEnd) => this.authorizer.checkRange(caller, "read", key, rangeEnd) === undefined,
    );
  }

  #recordsFor(isWaited: boolean): ResponseRecords | undefined {
    return isWaited ? new ResponseRecords(this.#settings, this.#budget) : undefined;
  }

  #begin(): WriteTransaction {
    this.#tally = this.quotas.limitsPrefixes ? this.quotas.newTally() : undefined;
    return this.#store.begin(this.#tally);
  }

  /** Makes the writes visible to readers and watchers. Apply must not yield after this call. */
  #publish(tx: WriteTransaction): void {
    if (this.#tally !== undefined) this.quotas.commit(this.#tally);
    const changes = tx.end();
    if (changes !== undefined) this.onChanges(changes);
  }

  #compact(request: CompactionRequest): ApplyOutcome {
    if (this.#alarms.isCorrupt) return errors.Corrupt;
    const outcome = this.#store.compact(request.revision);
    if (outcome === "compacted") return errors.Compacted;
    if (outcome === "future") return errors.FutureRev;
    return { kind: "compaction", revision: this.#store.currentRevision };
  }

  #setClusterVersion(version: string, incarnation: string | undefined): ApplyOutcome {
    if (!VERSION_PATTERN.test(version)) return errors.NotCapable;
    this.#backend.put("cluster", CLUSTER_VERSION, Buffer.from(version));
    this.clusterVersion = version;
    // Store only the first incarnation ID in the log. A second can follow, if a leader proposed its
    // own ID before it had applied the first.
    if (this.incarnation === undefined && INCARNATION_PATTERN.test(incarnation ?? "")) {
      this.incarnation = incarnation;
      this.#backend.put("cluster", CLUSTER_INCARNATION, Buffer.from(incarnation as string));
    }
    return { kind: "clusterVersionSet" };
  }

  #setDowngrade(enabled: boolean, version: string): ApplyOutcome {
    if (enabled && !VERSION_PATTERN.test(version)) return errors.WrongDowngradeVersionFormat;
    this.downgrade = enabled ? { enabled, targetVersion: version } : NO_DOWNGRADE;
    this.#backend.put("cluster", DOWNGRADE, Buffer.from(encodeDowngrade(this.downgrade)));
    return { kind: "downgradeInfoSet" };
  }

  #setAttributes(id: bigint, attributes: MemberAttributes): ApplyOutcome {
    const member = this.#members.get(id);
    if (member === undefined) return errors.MemberNotFound;
    const { name, clientUrls } = attributes;
    this.#members.put({ ...member, name, clientUrls });
    return { kind: "memberAttributesSet" };
  }
}

function* after(wait: Wait, apply: () => ApplyOutcome): Sliced<ApplyOutcome> {
  yield* waitFor(wait);
  return apply();
}

function withinLimits(
  response: ApplyResponse,
  records: ResponseRecords | undefined,
): ApplyResponse {
  if (records?.excess === undefined) return response;
  const error = responseTooLarge(records.excess, response.kind === "range" ? "none" : "done");
  return { kind: "responseTooLarge", error };
}

/** Encodes the downgrade state as the same JSON row that etcd stores. */
function encodeDowngrade({ enabled, targetVersion }: DowngradeInfo): string {
  return JSON.stringify({ "target-version": targetVersion, enabled });
}

function decodeDowngrade(text: string): DowngradeInfo {
  const match = /^{"target-version":"([\d.]+)","enabled":true}$/.exec(text);
  return match === null ? NO_DOWNGRADE : { enabled: true, targetVersion: match[1] as string };
}

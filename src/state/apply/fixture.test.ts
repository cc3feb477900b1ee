/** A state machine on an in-memory backend, for this module's tests. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type AlarmSet, openAlarms } from "#alarm";
import { MemoryBackend, type Table, TABLES } from "#backend";
import { EtcdError } from "#errors";
import { type Lessor, openLessor } from "#lease";
import { openStore, type RevisionChanges, type Store } from "#mvcc";
import {
  type Compare,
  decodeKeyValue,
  type EncodedKeyValue,
  type PutRequest,
  type RaftOperation,
  type RangeRequest,
  type RequestOp,
  type TxnRequest,
} from "#wire";
import { createMachine } from "./machine.ts";
import { type ApplySettings, DEFAULT_APPLY_SETTINGS } from "./settings.ts";
import type { ApplyOutcome, ApplyResponse, Machine } from "./types.ts";

export class Fixture {
  readonly backend: MemoryBackend;
  readonly store: Store;
  readonly lessor: Lessor;
  readonly alarms: AlarmSet;
  readonly machine: Machine;
  readonly changes: RevisionChanges[] = [];

  constructor(backend: MemoryBackend, store: Store, lessor: Lessor, settings: ApplySettings) {
    this.backend = backend;
    this.store = store;
    this.lessor = lessor;
    this.alarms = openAlarms(backend);
    this.machine = createMachine({ backend, store, lessor, alarms: this.alarms, settings });
    this.machine.onChanges = (changes) => this.changes.push(changes);
  }

  apply(operation: RaftOperation, isWaited = true): ApplyOutcome {
    const header = { memberPrefix: 1, sequence: 1, username: "", authRevision: 0 };
    const index = this.backend.applied.index + 1;
    return this.machine.apply(index, 1, { header, operation }, isWaited);
  }

  /** Applies an operation that must succeed. */
  done<K extends ApplyResponse["kind"]>(
    kind: K,
    operation: RaftOperation,
  ): Extract<ApplyResponse, { kind: K }> {
    const outcome = this.apply(operation);
    if (outcome instanceof EtcdError) throw outcome;
    assert.equal(outcome.kind, kind);
    return outcome as Extract<ApplyResponse, { kind: K }>;
  }

  /** Applies an operation that must fail without effect, and returns the error's ID. */
  refused(operation: RaftOperation): string {
    const before = dump(this.backend);
    const outcome = this.apply(operation);
    assert.ok(outcome instanceof EtcdError, `not refused: ${operation.kind}`);
    assert.deepEqual(dump(this.backend), before, "a refusal must have no effect");
    return outcome.id;
  }

  put(key: string, value: string, more: Partial<PutRequest> = {}) {
    return this.done("put", putOf(key, value, more)).put;
  }

  grant(id: bigint, ttlSeconds = 60) {
    return this.done("leaseGrant", { kind: "leaseGrant", leaseGrant: { id, ttlSeconds } });
  }

  txn(request: Partial<TxnRequest>) {
    return this.done("txn", txnOf(request)).txn;
  }

  value(key: string): string | undefined {
    const record = this.store.get(key, 0);
    return record === undefined ? undefined : decodeKeyValue(record).value.toString();
  }

  lease(key: string): bigint {
    const record = this.store.get(key, 0);
    return record === undefined ? 0n : decodeKeyValue(record).lease;
  }

  /** Commits, then reopens from the durable state. */
  async reopen(): Promise<Fixture> {
    await this.backend.commit();
    return openFixture(this.backend.crash());
  }
}

export async function openFixture(
  backend = new MemoryBackend(),
  settings = DEFAULT_APPLY_SETTINGS,
): Promise<Fixture> {
  const lessor = openLessor(backend);
  const store = await openStore(backend, { yieldToLoop: () => Promise.resolve() });
  return new Fixture(backend, store, lessor, settings);
}

export function putOf(key: string, value: string, more: Partial<PutRequest> = {}): RaftOperation {
  return { kind: "put", put: putRequest(key, value, more) };
}

export function putRequest(key: string, value: string, more: Partial<PutRequest> = {}): PutRequest {
  return {
    key,
    value: Buffer.from(value),
    lease: 0n,
    prevKv: false,
    ignoreValue: false,
    ignoreLease: false,
    ...more,
  };
}

export function putOp(key: string, value: string, more: Partial<PutRequest> = {}): RequestOp {
  return { kind: "put", put: putRequest(key, value, more) };
}

export function deleteOp(key: string, rangeEnd = "", prevKv = false): RequestOp {
  return { kind: "deleteRange", deleteRange: { key, rangeEnd, prevKv } };
}

export function rangeRequest(key: string, more: Partial<RangeRequest> = {}): RangeRequest {
  return {
    key,
    rangeEnd: "",
    limit: 0,
    revision: 0,
    sortOrder: 0,
    sortTarget: 0,
    serializable: false,
    keysOnly: false,
    countOnly: false,
    minModRevision: 0,
    maxModRevision: 0,
    minCreateRevision: 0,
    maxCreateRevision: 0,
    ...more,
  };
}

export function rangeOp(key: string, more: Partial<RangeRequest> = {}): RequestOp {
  return { kind: "range", range: rangeRequest(key, more) };
}

export function txnOf(request: Partial<TxnRequest>): RaftOperation {
  return { kind: "txn", txn: txnRequest(request) };
}

export function txnRequest(request: Partial<TxnRequest>): TxnRequest {
  return { compare: [], success: [], failure: [], ...request };
}

export function compareOf(key: string, more: Partial<Compare>): Compare {
  return { result: 0, target: 0, key, rangeEnd: "", operand: undefined, ...more };
}

/** Formats key-values as "a=1". */
export function pairs(kvs: readonly EncodedKeyValue[]): string[] {
  return kvs.map((kv) => {
    const { key, value } = decodeKeyValue(kv);
    return `${key}=${value.toString()}`;
  });
}

/** All rows that must be equal across members. */
export function dump(backend: MemoryBackend): Record<string, string[]> {
  const tables: Record<string, string[]> = {};
  for (const table of TABLES as readonly Table[]) {
    const rows = backend.scan(table, Buffer.alloc(0), undefined, 1_000_000);
    tables[table] = rows
      .filter((row) => !(table === "meta" && isApplied(row.key)))
      .map((row) => `${row.key.toString("hex")}=${row.value.toString("hex")}`);
  }
  return tables;
}

function isApplied(key: Buffer): boolean {
  return key.toString() === "consistent_index" || key.toString() === "term";
}

test("Machine: starts empty, at revision 1", async () => {
  const { store, machine, backend } = await openFixture();
  assert.equal(store.currentRevision, 1);
  assert.equal(machine.clusterVersion, undefined);
  assert.deepEqual(machine.members(), []);
  assert.equal(backend.applied.index, 0);
});

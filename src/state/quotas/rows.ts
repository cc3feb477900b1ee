/**
 * Quotas as rows of the table `cluster`. There they are checksummed, digested and carried in
 * snapshots and backups like every other row. A cluster that never had a quota has none of them.
 *
 *     "quota/index"          -> the log index of the last quota entry
 *     "quota/prefix/" prefix -> warn-only, byte limit, key limit, bytes, keys, first uncounted key
 *     "quota/user/" name     -> warn-only, requests per second
 */
import type { Backend, Row } from "#backend";
import { ByteReader, bytesFromLatin1, ByteWriter, type Key } from "#base";
import { EMPTY_QUOTA, type QuotaSpec } from "#wire";
import type { PrefixQuota } from "./types.ts";

const FIRST_ROW = Buffer.from("quota/");
const ROWS_END = Buffer.from("quota0");
const INDEX_ROW = Buffer.from("quota/index");
const PREFIX_ROW = "quota/prefix/";
const USER_ROW = "quota/user/";

export interface StoredQuotas {
  /** Sorted by prefix. */
  readonly prefixes: PrefixQuota[];
  readonly users: QuotaSpec[];
  /** The log index of the last applied quota entry, or 0 if there was none. */
  readonly lastIndex: number;
}

const writer = new ByteWriter();

/**
 * Whether a row of table `cluster` defines a quota. A restore keeps these rows. It drops the row
 * "quota/index", which holds an index into the old cluster's log.
 */
export function isQuotaDefinitionRow(key: Buffer): boolean {
  return key.subarray(0, FIRST_ROW.length).equals(FIRST_ROW) && !key.equals(INDEX_ROW);
}

function allRows(backend: Backend): Row[] {
  return backend.scan("cluster", FIRST_ROW, ROWS_END, Number.POSITIVE_INFINITY);
}

/**
 * Deletes all quotas. Used on a store that etcd has written, because etcd neither enforced the
 * quotas nor updated their usage.
 */
export function deleteQuotas(backend: Backend): void {
  for (const { key } of allRows(backend)) backend.delete("cluster", key);
}

export function readQuotas(backend: Backend): StoredQuotas {
  const rows = allRows(backend);
  const under = (start: string): Row[] =>
    rows.filter(({ key }) => key.latin1Slice().startsWith(start));
  const index = rows.find(({ key }) => key.equals(INDEX_ROW));
  return {
    prefixes: under(PREFIX_ROW).map(readPrefix),
    users: under(USER_ROW).map(readUser),
    lastIndex: index === undefined ? 0 : new ByteReader(index.value).uint(),
  };
}

function readPrefix({ key, value }: Row): PrefixQuota {
  const reader = new ByteReader(value);
  const spec = {
    ...EMPTY_QUOTA,
    prefix: key.toString("latin1", PREFIX_ROW.length),
    isWarnOnly: reader.bool(),
    bytesMax: reader.uint(),
    keysMax: reader.uint(),
  };
  const usage = { bytes: reader.uint(), keys: reader.uint() };
  return { spec, ...usage, uncountedFrom: reader.latin1() || undefined };
}

function readUser({ key, value }: Row): QuotaSpec {
  const reader = new ByteReader(value);
  const user = key.toString("utf8", USER_ROW.length);
  return { ...EMPTY_QUOTA, user, isWarnOnly: reader.bool(), requestsPerSecondMax: reader.uint() };
}

export function writePrefix(backend: Backend, quota: PrefixQuota): void {
  const { spec } = quota;
  writer.reset();
  writer.uint(Number(spec.isWarnOnly));
  writer.uint(spec.bytesMax);
  writer.uint(spec.keysMax);
  writer.uint(quota.bytes);
  writer.uint(quota.keys);
  writer.latin1(quota.uncountedFrom ?? "");
  backend.put("cluster", rowKeyOf(spec), writer.view());
}

export function writeUser(backend: Backend, spec: QuotaSpec): void {
  writer.reset();
  writer.uint(Number(spec.isWarnOnly));
  writer.uint(spec.requestsPerSecondMax);
  backend.put("cluster", rowKeyOf(spec), writer.view());
}

export function writeLastIndex(backend: Backend, index: number): void {
  writer.reset();
  writer.uint(index);
  backend.put("cluster", INDEX_ROW, writer.view());
}

export function deleteRow(backend: Backend, spec: QuotaSpec): void {
  backend.delete("cluster", rowKeyOf(spec));
}

function rowKeyOf({ prefix, user }: QuotaSpec): Buffer {
  return user === "" ? bytesFromLatin1(PREFIX_ROW + prefix) : Buffer.from(USER_ROW + user);
}

/** The initial state of a prefix quota, before any existing key has been counted. */
export function uncounted(spec: QuotaSpec): PrefixQuota {
  return { spec, bytes: 0, keys: 0, uncountedFrom: firstKeyOf(spec.prefix) };
}

/**
 * The first key that a quota covers. It excludes the empty key, which only a revision bump writes.
 */
export function firstKeyOf(prefix: Key): Key {
  return prefix || "\0";
}

/** Discards the stored usage, so that the cluster counts it again. The store must not be in use. */
export function restartCounts(backend: Backend): void {
  for (const { spec } of readQuotas(backend).prefixes) writePrefix(backend, uncounted(spec));
}

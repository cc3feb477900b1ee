/**
 * InternalRaftRequest: a proposal, as the data of a normal log entry.
 *
 * etcd writes fields in numeric order, so operations below 100 precede the header and the others
 * follow it. If a request has several operations, the last one wins (`hideFromEtcd` relies on
 * that).
 *
 * An operation that this version does not know decodes as "unknown", which stops the member.
 * Fields beside a known operation are ignored, so they can carry additions.
 */
import { assert, ByteReader, type ByteWriter, MalformedError } from "#base";
import {
  decodeAlarmRequest,
  encodeAlarmRequest,
  isHiddenFromEtcd,
  readAlarmRequest,
} from "./alarm.ts";
import { fieldBig, fieldBool, fieldUint, fieldUtf8 } from "./fields.ts";
import {
  emptyDeleteRangeRequest,
  emptyPutRequest,
  emptyRangeRequest,
  encodeCompactionRequest,
  encodeDeleteRangeRequest,
  encodePutRequest,
  encodeRangeRequest,
  readCompactionRequest,
  readDeleteRangeRequest,
  readPutRequest,
  readRangeRequest,
  sizePutRequest,
} from "./kv.ts";
import {
  encodeLeaseCheckpoints,
  encodeLeaseGrantRequest,
  encodeLeaseRevokeRequest,
  readLeaseCheckpoints,
  readLeaseGrantRequest,
  readLeaseId,
} from "./lease.ts";
import { marshal } from "./marshal.ts";
import {
  AlarmAction,
  type AlarmRequest,
  AlarmType,
  type Entry,
  EntryType,
  type PutRequest,
  type RaftRequestHeader,
} from "./messages.ts";
import {
  type CodecOperation,
  CODECS,
  type OperationOf,
  type RaftOperation,
  type RaftRequest,
} from "./operations.ts";
import { RECORD_NAMES, RECORDS } from "./records.ts";
import { emptyTxnRequest, encodeTxnRequest, readTxnRequest } from "./txn.ts";
import { encodeV2Request, isV2Request, readV2Request } from "./v2-request.ts";

const TWO_32 = 0x1_0000_0000;
const INCARNATION_TAG = 100 * 8 + 2;
const HEADER_FIELD = 100;
/** Field numbers for alarm requests that etcd and releases before 0.3.0 must skip. */
const OPTIONAL_ALARM_FIELD = 2004;
const REWRITTEN_ALARM_FIELD = 2005;

/** Field numbers of the operations. */
const FIELD_OF = {
  range: 3,
  put: 4,
  deleteRange: 5,
  txn: 6,
  compaction: 7,
  leaseGrant: 8,
  leaseRevoke: 9,
  alarm: 10,
  leaseCheckpoint: 11,
  clusterVersionSet: 1300,
  memberAttributesSet: 1301,
  downgradeInfoSet: 1302,
} as const;

/**
 * These fields must be messages; any other wire type is malformed, as in etcd. This keeps a v2
 * request in an etcd 3.4 log from being mistaken for one of these operations (RA-14).
 */
const OPERATION_FIELDS: ReadonlySet<number> = new Set(Object.values(FIELD_OF));

const CODEC_OF_FIELD = new Map(
  Object.values(CODECS).flatMap((codec) => codec.fields.map((field) => [field, codec] as const)),
);

/** The bytes of an entry's data; owned by the caller. */
export function marshalRaftRequest(request: RaftRequest): Buffer {
  return marshal(encodeRaftRequest, request);
}

export function encodeRaftRequest(writer: ByteWriter, request: RaftRequest): void {
  const operation = request.operation;
  if (operation.kind === "put") {
    encodePutOperation(writer, operation.put);
    encodeHeaderField(writer, request.header);
    return;
  }
  if (operation.kind === "v2") {
    encodeId(writer, request.header);
    encodeV2Request(writer, operation.request);
    encodeHeaderField(writer, request.header);
    return;
  }
  assert(operation.kind !== "v2FromEtcd", "only etcd may write v2FromEtcd entries");
  if (hasCodec(operation)) {
    const [field, message] = CODECS[operation.kind].encode(operation);
    encodeHeaderField(writer, request.header);
    writer.uint(field * 8 + 2);
    writer.bytes(message);
    return;
  }
  if (operation.kind === "alarm" && raisesHiddenAlarm(operation.alarm)) hideFromEtcd(writer);
  const field = fieldOf(operation);
  if (field > HEADER_FIELD) encodeHeaderField(writer, request.header);
  if (field > 0) {
    writer.uint(field * 8 + 2);
    const mark = writer.beginMessage();
    encodeOperation(writer, operation);
    writer.endMessage(mark);
  }
  if (field <= HEADER_FIELD) encodeHeaderField(writer, request.header);
}

function hasCodec(operation: RaftOperation): operation is CodecOperation {
  return operation.kind in CODECS;
}

function raisesHiddenAlarm(request: AlarmRequest): boolean {
  return request.action === AlarmAction.ACTIVATE && isHiddenFromEtcd(request);
}

/**
 * Hides an alarm from etcd by writing an empty lease checkpoint before it. etcd applies only the
 * checkpoint, which does nothing. Holdfast applies only the alarm, if it knows the alarm's field.
 * This also protects an etcd member that joins later and replays the entry.
 */
function hideFromEtcd(writer: ByteWriter): void {
  writer.uint(FIELD_OF.leaseCheckpoint * 8 + 2);
  writer.uint(0);
}

/**
 * Releases before 0.3.0 logged member-scoped alarms in a form that etcd would apply cluster-wide.
 * Rewrites such an entry so that it is safe for etcd and means the same to this release. Returns
 * any other entry unchanged.
 */
export function entryForEtcd(entry: Entry): Entry {
  const { type, data } = entry;
  if (type !== EntryType.NORMAL || data[0] !== FIELD_OF.alarm * 8 + 2) return entry;
  const seen = firstAlarmIn(data);
  if (seen === undefined || !raisesHiddenAlarm(seen)) return entry;
  const { memberId, alarm } = seen;
  const rewrite = (writer: ByteWriter): void => {
    if (alarm === AlarmType.NOSPACE) {
      // A single-member NOSPACE alarm replaces that member's cluster-wide one: etcd must clear it.
      const cleared = { action: AlarmAction.DEACTIVATE, memberId, alarm };
      writer.uint(FIELD_OF.alarm * 8 + 2);
      const mark = writer.beginMessage();
      encodeAlarmRequest(writer, cleared);
      writer.endMessage(mark);
      writer.uint(REWRITTEN_ALARM_FIELD * 8 + 2);
    } else {
      hideFromEtcd(writer);
      writer.uint(FIELD_OF.alarm * 8 + 2);
    }
    writer.raw(data.subarray(1));
  };
  return { ...entry, data: marshal(rewrite, undefined) };
}

/** The alarm request in an entry's first field. Undefined if malformed; applying reports that. */
function firstAlarmIn(data: Buffer): AlarmRequest | undefined {
  try {
    const reader = new ByteReader(data, 1, data.length);
    reader.enter();
    return decodeAlarmRequest(data, reader.pos, reader.end);
  } catch (error) {
    if (error instanceof MalformedError) return undefined;
    throw error;
  }
}

/** The fields of InternalRaftRequest that this file encodes itself. */
type V3Operation = OperationOf<keyof typeof FIELD_OF | "unknown">;

function fieldOf(operation: V3Operation): number {
  if (operation.kind === "alarm" && operation.alarm.isOptional) return OPTIONAL_ALARM_FIELD;
  return operation.kind === "unknown" ? operation.tag : FIELD_OF[operation.kind];
}

function encodePutOperation(writer: ByteWriter, put: PutRequest): void {
  const size = sizePutRequest(put);
  writer.byte(34); // Field 4
  writer.uint(size);
  encodePutRequest(writer, put);
}

function encodeOperation(writer: ByteWriter, operation: V3Operation): void {
  switch (operation.kind) {
    case "put":
      encodePutRequest(writer, operation.put);
      return;
    case "range":
      encodeRangeRequest(writer, operation.range);
      return;
    case "deleteRange":
      encodeDeleteRangeRequest(writer, operation.deleteRange);
      return;
    case "txn":
      encodeTxnRequest(writer, operation.txn);
      return;
    case "compaction":
      encodeCompactionRequest(writer, operation.compaction);
      return;
    case "leaseGrant":
      encodeLeaseGrantRequest(writer, operation.leaseGrant);
      return;
    case "leaseRevoke":
      encodeLeaseRevokeRequest(writer, operation.leaseRevoke);
      return;
    case "alarm":
      encodeAlarmRequest(writer, operation.alarm);
      return;
    case "leaseCheckpoint":
      encodeLeaseCheckpoints(writer, operation.checkpoints);
      return;
    case "clusterVersionSet":
      fieldUtf8(writer, 10, operation.version); // Field 1: ver
      if (operation.incarnation === undefined) return;
      writer.uint(INCARNATION_TAG); // Field 100, a Holdfast extension
      writer.utf8(operation.incarnation);
      return;
    case "memberAttributesSet":
      encodeMemberAttributesSet(writer, operation);
      return;
    case "downgradeInfoSet":
      fieldBool(writer, 8, operation.enabled); // Field 1: enabled
      fieldUtf8(writer, 18, operation.version); // Field 2: ver
      return;
    case "unknown":
      return;
  }
}

function encodeMemberAttributesSet(
  writer: ByteWriter,
  set: OperationOf<"memberAttributesSet">,
): void {
  const { memberId, attributes } = set;
  fieldBig(writer, 8, memberId); // Field 1: member_ID
  writer.byte(18); // Field 2: member_attributes
  const mark = writer.beginMessage();
  fieldUtf8(writer, 10, attributes.name); // Field 1: name
  for (const url of attributes.clientUrls) {
    writer.byte(18); // Field 2: client_urls
    writer.utf8(url);
  }
  writer.endMessage(mark);
  for (const name of RECORD_NAMES) {
    if (set[name] === undefined) continue;
    writer.uint(RECORDS[name].field * 8 + 2);
    writer.utf8(set[name]);
  }
}

function encodeId(writer: ByteWriter, header: RaftRequestHeader): void {
  const hi = (header.memberPrefix << 16) | ((header.sequence / TWO_32) & 0xffff);
  const lo = header.sequence | 0;
  if ((lo | hi) !== 0) {
    writer.byte(8);
    writer.varint64(lo, hi);
  }
}

/** Writes the request header as field 100: ID (1), username (2) and auth_revision (3). */
function encodeHeaderField(writer: ByteWriter, header: RaftRequestHeader): void {
  writer.uint(HEADER_FIELD * 8 + 2);
  const mark = writer.beginMessage();
  encodeId(writer, header);
  fieldUtf8(writer, 18, header.username);
  fieldUint(writer, 24, header.authRevision);
  writer.endMessage(mark);
}

/**
 * Values are views into `bytes`. Throws only MalformedError, and does so on every member alike,
 * since all have the same bytes.
 */
export function decodeRaftRequest(bytes: Buffer, lo = 0, hi = bytes.length): RaftRequest {
  if (!isV2Request(bytes, lo, hi)) return readRaftRequest(bytes, lo, hi);
  const reader = new ByteReader(bytes, lo, hi);
  // The header stays empty for entries written by etcd: no local request waits for them.
  const header = { memberPrefix: 0, sequence: 0, username: "", authRevision: 0 };
  return { header, operation: readV2Request(reader, () => readHeader(reader, header)) };
}

function readRaftRequest(bytes: Buffer, lo: number, hi: number): RaftRequest {
  const reader = new ByteReader(bytes, lo, hi);
  const header: RaftRequestHeader = {
    memberPrefix: 0,
    sequence: 0,
    username: "",
    authRevision: 0,
  };
  let operation: RaftOperation = { kind: "unknown", tag: 0 };
  let oldIdLo = 0;
  let oldIdHi = 0;
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if ((tag & 7) === 2) {
      const outer = reader.enter();
      if (tag === HEADER_FIELD * 8 + 2) readHeader(reader, header);
      else operation = readOperation(reader, tag >>> 3, operation);
      reader.leave(outer);
    } else if (tag === 8) {
      // Field 1 (ID) was used by etcd before 3.0. If nonzero, it overrides the header's ID.
      reader.varint();
      oldIdLo = reader.lo;
      oldIdHi = reader.hi;
    } else if (OPERATION_FIELDS.has(tag >>> 3)) {
      throw new MalformedError("an operation field that is not a message", reader.pos);
    } else {
      reader.skip(tag);
    }
  }
  if ((oldIdLo | oldIdHi) !== 0) setId(header, oldIdLo, oldIdHi);
  return { header, operation };
}

/**
 * Decodes only the header, into `header`, skipping the fields before it. Returns false if the bytes
 * are malformed or have no header.
 */
export function readRaftRequestHeader(bytes: Buffer, header: RaftRequestHeader): boolean {
  const reader = new ByteReader(bytes, 0, bytes.length);
  header.memberPrefix = 0;
  header.sequence = 0;
  try {
    while (reader.pos < reader.end) {
      const tag = reader.tag();
      if (tag === HEADER_FIELD * 8 + 2) {
        reader.enter();
        readHeader(reader, header);
        return true;
      }
      reader.skip(tag);
    }
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error;
  }
  return false;
}

function readHeader(reader: ByteReader, header: RaftRequestHeader): void {
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag === 8) {
      reader.varint();
      setId(header, reader.lo, reader.hi);
    } else if (tag === 18) header.username = reader.utf8();
    else if (tag === 24) header.authRevision = reader.uint();
    else reader.skip(tag);
  }
}

function setId(header: RaftRequestHeader, lo: number, hi: number): void {
  header.memberPrefix = hi >>> 16;
  header.sequence = (hi & 0xffff) * TWO_32 + (lo >>> 0);
}

/** Reads one operation. If `before` is of the same kind, merges into it, as protobuf requires. */
function readOperation(reader: ByteReader, field: number, before: RaftOperation): RaftOperation {
  switch (field) {
    case FIELD_OF.put: {
      const put = before.kind === "put" ? before.put : emptyPutRequest();
      readPutRequest(reader, put);
      return { kind: "put", put };
    }
    case FIELD_OF.txn: {
      const txn = before.kind === "txn" ? before.txn : emptyTxnRequest();
      readTxnRequest(reader, txn);
      return { kind: "txn", txn };
    }
    case FIELD_OF.deleteRange: {
      const deleteRange =
        before.kind === "deleteRange" ? before.deleteRange : emptyDeleteRangeRequest();
      readDeleteRangeRequest(reader, deleteRange);
      return { kind: "deleteRange", deleteRange };
    }
    case FIELD_OF.range: {
      const range = before.kind === "range" ? before.range : emptyRangeRequest();
      readRangeRequest(reader, range);
      return { kind: "range", range };
    }
    case OPTIONAL_ALARM_FIELD:
    case REWRITTEN_ALARM_FIELD: {
      const alarm = decodeAlarmRequest(reader.buffer, reader.pos, reader.end);
      if (field === OPTIONAL_ALARM_FIELD) alarm.isOptional = true;
      return { kind: "alarm", alarm };
    }
    default:
      return readRareOperation(reader, field, before);
  }
}

/** The fields that `readOperation` does not read itself. */
type RareField = (typeof FIELD_OF)[Exclude<keyof typeof FIELD_OF, FrequentKind>];
type FrequentKind = "put" | "txn" | "deleteRange" | "range";

function readRareOperation(
  reader: ByteReader,
  field: number,
  before: RaftOperation,
): RaftOperation {
  const rare = field as RareField;
  switch (rare) {
    case FIELD_OF.compaction: {
      const compaction =
        before.kind === "compaction" ? before.compaction : { revision: 0, physical: false };
      readCompactionRequest(reader, compaction);
      return { kind: "compaction", compaction };
    }
    case FIELD_OF.leaseGrant: {
      const leaseGrant =
        before.kind === "leaseGrant" ? before.leaseGrant : { ttlSeconds: 0, id: 0n };
      readLeaseGrantRequest(reader, leaseGrant);
      return { kind: "leaseGrant", leaseGrant };
    }
    case FIELD_OF.leaseRevoke: {
      const leaseRevoke = before.kind === "leaseRevoke" ? before.leaseRevoke : { id: 0n };
      readLeaseId(reader, leaseRevoke);
      return { kind: "leaseRevoke", leaseRevoke };
    }
    case FIELD_OF.alarm: {
      const alarm = before.kind === "alarm" ? before.alarm : { action: 0, memberId: 0n, alarm: 0 };
      readAlarmRequest(reader, alarm);
      return { kind: "alarm", alarm };
    }
    case FIELD_OF.leaseCheckpoint: {
      const checkpoints = before.kind === "leaseCheckpoint" ? before.checkpoints : [];
      readLeaseCheckpoints(reader, checkpoints);
      return { kind: "leaseCheckpoint", checkpoints };
    }
    case FIELD_OF.clusterVersionSet: {
      const set: OperationOf<"clusterVersionSet"> =
        before.kind === "clusterVersionSet" ? before : { kind: "clusterVersionSet", version: "" };
      readClusterVersionSet(reader, set);
      return set;
    }
    case FIELD_OF.memberAttributesSet: {
      const set: OperationOf<"memberAttributesSet"> =
        before.kind === "memberAttributesSet"
          ? before
          : {
              kind: "memberAttributesSet",
              memberId: 0n,
              attributes: { name: "", clientUrls: [] },
            };
      readMemberAttributesSet(reader, set);
      return set;
    }
    case FIELD_OF.downgradeInfoSet: {
      const set: OperationOf<"downgradeInfoSet"> =
        before.kind === "downgradeInfoSet"
          ? before
          : { kind: "downgradeInfoSet", enabled: false, version: "" };
      readDowngradeInfoSet(reader, set);
      return set;
    }
    default:
      // Does not compile while an operation in FIELD_OF has no case.
      rare satisfies never;
      return (
        CODEC_OF_FIELD.get(field)?.decode(field, reader.buffer.subarray(reader.pos, reader.end)) ??
        (before.kind === "unknown" ? { kind: "unknown", tag: field } : before)
      );
  }
}

function readClusterVersionSet(
  reader: ByteReader,
  set: { version: string; incarnation?: string },
): void {
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag === 10) set.version = reader.utf8();
    else if (tag === INCARNATION_TAG) set.incarnation = reader.utf8();
    else reader.skip(tag);
  }
}

function readDowngradeInfoSet(
  reader: ByteReader,
  set: { enabled: boolean; version: string },
): void {
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag === 8) set.enabled = reader.bool();
    else if (tag === 18) set.version = reader.utf8();
    else reader.skip(tag);
  }
}

function readMemberAttributesSet(
  reader: ByteReader,
  set: OperationOf<"memberAttributesSet">,
): void {
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag === 8) {
      set.memberId = reader.bigUint();
    } else if (tag === 18) {
      const outer = reader.enter();
      while (reader.pos < reader.end) {
        const inner = reader.tag();
        if (inner === 10) set.attributes.name = reader.utf8();
        else if (inner === 18) set.attributes.clientUrls.push(reader.utf8());
        else reader.skip(inner);
      }
      reader.leave(outer);
    } else {
      const name = RECORD_NAMES.find((one) => RECORDS[one].field * 8 + 2 === tag);
      if (name === undefined) reader.skip(tag);
      else set[name] = reader.utf8();
    }
  }
}

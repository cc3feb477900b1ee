/**
 * raftpb: the messages stored in the log and exchanged between members.
 *
 * etcd writes every scalar of these proto2 messages, even zeros (RA-09). So does this encoder, so
 * that log records match etcd's byte for byte. Absent fields decode as zero.
 */
import { ByteReader, type ByteWriter, sizeOfBytes, sizeOfInt, sizeOfUint } from "#base";
import { EMPTY, fieldBytes } from "./fields.ts";
import type {
  ConfChange,
  ConfChangeV2,
  ConfState,
  Entry,
  HardState,
  Message,
  Snapshot,
  SnapshotMetadata,
} from "./messages.ts";
import { PEER_NOTE_TAG } from "./peer-note.ts";
import { fieldStateDigest, readStateDigest, STATE_DIGEST_TAG } from "./state-digest.ts";

/* Entry */

export function encodeEntry(writer: ByteWriter, entry: Entry): void {
  encodeEntryHead(writer, entry);
  if (entry.data.length > 0) writer.raw(entry.data);
}

/** Writes all of an entry that precedes the bytes of its data, which are its end. */
export function encodeEntryHead(writer: ByteWriter, entry: Entry): void {
  writer.byte(8); // Field 1: Type
  writer.int(entry.type);
  writer.byte(16); // Field 2: Term
  writer.uint(entry.term);
  writer.byte(24); // Field 3: Index
  writer.uint(entry.index);
  if (entry.data.length === 0) return;
  writer.byte(34); // Field 4: Data
  writer.uint(entry.data.length);
}

export function sizeEntry(entry: Entry): number {
  const dataBytes = entry.data.length;
  return (
    3 +
    sizeOfInt(entry.type) +
    sizeOfUint(entry.term) +
    sizeOfUint(entry.index) +
    (dataBytes === 0 ? 0 : 1 + sizeOfBytes(dataBytes))
  );
}

/** Decodes a log entry. Its `data` is a view into `bytes`, not a copy. */
export function decodeEntry(bytes: Buffer, lo = 0, hi = bytes.length): Entry {
  return readEntry(new ByteReader(bytes, lo, hi));
}

function readEntry(reader: ByteReader): Entry {
  const entry: Entry = { type: 0, term: 0, index: 0, data: EMPTY };
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag === 8) entry.type = reader.int32();
    else if (tag === 16) entry.term = reader.uint();
    else if (tag === 24) entry.index = reader.uint();
    else if (tag === 34) entry.data = reader.bytes();
    else reader.skip(tag);
  }
  return entry;
}

/* HardState */

export function encodeHardState(writer: ByteWriter, state: HardState): void {
  writer.byte(8); // Field 1: term
  writer.uint(state.term);
  writer.byte(16); // Field 2: vote
  writer.big(state.vote);
  writer.byte(24); // Field 3: commit
  writer.uint(state.commit);
}

/* ConfState */

export function encodeConfState(writer: ByteWriter, state: ConfState): void {
  encodeIds(writer, 8, state.voters); // Field 1
  encodeIds(writer, 16, state.learners); // Field 2
  encodeIds(writer, 24, state.votersOutgoing); // Field 3
  encodeIds(writer, 32, state.learnersNext); // Field 4
  writer.byte(40); // Field 5: auto_leave
  writer.bool(state.autoLeave);
}

function encodeIds(writer: ByteWriter, tag: number, ids: readonly bigint[]): void {
  for (const id of ids) {
    writer.byte(tag);
    writer.big(id);
  }
}

export function decodeConfState(bytes: Buffer, lo = 0, hi = bytes.length): ConfState {
  const state = emptyConfState();
  readConfState(new ByteReader(bytes, lo, hi), state);
  return state;
}

export function emptyConfState(): ConfState {
  return { voters: [], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };
}

/** Decodes a ConfState into `state`. Member IDs are appended to the existing lists. */
export function readConfState(reader: ByteReader, state: ConfState): void {
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    // Each list has two tags: one for a single ID, as etcd writes them, and one for the packed
    // form.
    if (tag === 8 || tag === 10) readIds(reader, tag, state.voters);
    else if (tag === 16 || tag === 18) readIds(reader, tag, state.learners);
    else if (tag === 24 || tag === 26) readIds(reader, tag, state.votersOutgoing);
    else if (tag === 32 || tag === 34) readIds(reader, tag, state.learnersNext);
    else if (tag === 40) state.autoLeave = reader.bool();
    else reader.skip(tag);
  }
}

function readIds(reader: ByteReader, tag: number, ids: bigint[]): void {
  if ((tag & 7) === 0) {
    ids.push(reader.bigUint());
    return;
  }
  const outer = reader.enter();
  while (reader.pos < reader.end) ids.push(reader.bigUint());
  reader.leave(outer);
}

/* ConfChange */

export function encodeConfChange(writer: ByteWriter, change: ConfChange): void {
  writer.byte(8); // Field 1: id
  writer.big(change.id);
  writer.byte(16); // Field 2: type
  writer.int(change.type);
  writer.byte(24); // Field 3: node_id
  writer.big(change.nodeId);
  fieldBytes(writer, 34, change.context); // Field 4
}

export function decodeConfChange(bytes: Buffer, lo = 0, hi = bytes.length): ConfChange {
  const reader = new ByteReader(bytes, lo, hi);
  const change: ConfChange = { id: 0n, type: 0, nodeId: 0n, context: EMPTY };
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag === 8) change.id = reader.bigUint();
    else if (tag === 16) change.type = reader.int32();
    else if (tag === 24) change.nodeId = reader.bigUint();
    else if (tag === 34) change.context = reader.bytes();
    else reader.skip(tag);
  }
  return change;
}

export function encodeConfChangeV2(writer: ByteWriter, change: ConfChangeV2): void {
  writer.byte(8); // Field 1: transition
  writer.int(change.transition);
  for (const single of change.changes) {
    writer.byte(18); // Field 2: changes
    const mark = writer.beginMessage();
    writer.byte(8); // Field 1: type
    writer.int(single.type);
    writer.byte(16); // Field 2: node_id
    writer.big(single.nodeId);
    writer.endMessage(mark);
  }
  fieldBytes(writer, 26, change.context); // Field 3
}

export function decodeConfChangeV2(bytes: Buffer, lo = 0, hi = bytes.length): ConfChangeV2 {
  const reader = new ByteReader(bytes, lo, hi);
  const change: ConfChangeV2 = { transition: 0, changes: [], context: EMPTY };
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag === 8) change.transition = reader.int32();
    else if (tag === 18) {
      const outer = reader.enter();
      const single = { type: 0, nodeId: 0n };
      while (reader.pos < reader.end) {
        const inner = reader.tag();
        if (inner === 8) single.type = reader.int32();
        else if (inner === 16) single.nodeId = reader.bigUint();
        else reader.skip(inner);
      }
      change.changes.push(single);
      reader.leave(outer);
    } else if (tag === 26) change.context = reader.bytes();
    else reader.skip(tag);
  }
  return change;
}

/* Snapshot */

export function encodeSnapshotMetadata(writer: ByteWriter, metadata: SnapshotMetadata): void {
  writer.byte(10); // Field 1: conf_state
  const mark = writer.beginMessage();
  encodeConfState(writer, metadata.confState);
  writer.endMessage(mark);
  writer.byte(16); // Field 2: index
  writer.uint(metadata.index);
  writer.byte(24); // Field 3: term
  writer.uint(metadata.term);
}

export function emptySnapshotMetadata(): SnapshotMetadata {
  return { confState: emptyConfState(), index: 0, term: 0 };
}

export function readSnapshotMetadata(reader: ByteReader, metadata: SnapshotMetadata): void {
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag === 10) {
      const outer = reader.enter();
      readConfState(reader, metadata.confState);
      reader.leave(outer);
    } else if (tag === 16) metadata.index = reader.uint();
    else if (tag === 24) metadata.term = reader.uint();
    else reader.skip(tag);
  }
}

export function encodeSnapshot(writer: ByteWriter, snapshot: Snapshot): void {
  fieldBytes(writer, 10, snapshot.data); // Field 1
  writer.byte(18); // Field 2: metadata
  const mark = writer.beginMessage();
  encodeSnapshotMetadata(writer, snapshot.metadata);
  writer.endMessage(mark);
}

/** Decodes a Raft snapshot. Its `data` is a view into `bytes`, not a copy. */
export function decodeSnapshot(bytes: Buffer, lo = 0, hi = bytes.length): Snapshot {
  const snapshot = emptySnapshot();
  readSnapshot(new ByteReader(bytes, lo, hi), snapshot);
  return snapshot;
}

function emptySnapshot(): Snapshot {
  return { data: EMPTY, metadata: emptySnapshotMetadata() };
}

function readSnapshot(reader: ByteReader, snapshot: Snapshot): void {
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag === 10) snapshot.data = reader.bytes();
    else if (tag === 18) {
      const outer = reader.enter();
      readSnapshotMetadata(reader, snapshot.metadata);
      reader.leave(outer);
    } else reader.skip(tag);
  }
}

/* Message */

// Field 2004 of raftpb.Message is reserved.
/** Field 2005 of raftpb.Message, a string that etcd skips. */
const INCARNATION_TAG = (2005 << 3) | 2;
/** Field 2006 of raftpb.Message, packed varints that etcd skips. */
const DISCONNECTED_TAG = (2006 << 3) | 2;
/** Field 2010 of raftpb.Message, a string that etcd skips. */
const TIMELINE_TAG = (2010 << 3) | 2;
/** Field 2011 of raftpb.Message, a bool that etcd skips. */
const TAKES_BOUND_TAG = 2011 << 3;
/** Field 2012 of raftpb.Message, a varint that etcd skips. */
const READ_TERM_TAG = 2012 << 3;

export function emptyRaftMessage(): Message {
  return {
    type: 0,
    to: 0n,
    from: 0n,
    term: 0,
    logTerm: 0,
    index: 0,
    entries: [],
    commit: 0,
    snapshot: undefined,
    reject: false,
    rejectHint: 0,
    context: EMPTY,
    vote: 0n,
    digest: undefined,
    note: undefined,
    disconnected: undefined,
    incarnation: undefined,
    timeline: undefined,
    takesBound: undefined,
    readTerm: undefined,
  };
}

export function encodeRaftMessage(writer: ByteWriter, message: Message): void {
  writer.byte(8); // Field 1: type
  writer.int(message.type);
  writer.byte(16); // Field 2: to
  writer.big(message.to);
  writer.byte(24); // Field 3: from
  writer.big(message.from);
  writer.byte(32); // Field 4: term
  writer.uint(message.term);
  writer.byte(40); // Field 5: logTerm
  writer.uint(message.logTerm);
  writer.byte(48); // Field 6: index
  writer.uint(message.index);
  for (let at = 0; at < message.entries.length; at += 1) {
    const entry = message.entries[at] as Entry;
    writer.byte(58); // Field 7: entries
    writer.uint(sizeEntry(entry));
    encodeEntry(writer, entry);
  }
  writer.byte(64); // Field 8: commit
  writer.uint(message.commit);
  if (message.snapshot !== undefined) {
    writer.byte(74); // Field 9: snapshot
    const mark = writer.beginMessage();
    encodeSnapshot(writer, message.snapshot);
    writer.endMessage(mark);
  }
  writer.byte(80); // Field 10: reject
  writer.bool(message.reject);
  writer.byte(88); // Field 11: rejectHint
  writer.uint(message.rejectHint);
  fieldBytes(writer, 98, message.context); // Field 12
  writer.byte(104); // Field 13: vote
  writer.big(message.vote);
  if (message.digest !== undefined) fieldStateDigest(writer, message.digest);
  if (message.note !== undefined) {
    writer.uint(PEER_NOTE_TAG);
    writer.uint(message.note.length);
    writer.raw(message.note);
  }
  if (message.incarnation !== undefined) {
    writer.uint(INCARNATION_TAG);
    writer.utf8(message.incarnation);
  }
  if (message.timeline !== undefined) {
    writer.uint(TIMELINE_TAG);
    writer.utf8(message.timeline);
  }
  if (message.takesBound !== undefined) {
    writer.uint(TAKES_BOUND_TAG);
    writer.bool(true);
  }
  if (message.readTerm !== undefined) {
    writer.uint(READ_TERM_TAG);
    writer.uint(message.readTerm);
  }
  if (message.disconnected !== undefined) {
    writer.uint(DISCONNECTED_TAG);
    const mark = writer.beginMessage();
    for (const id of message.disconnected) writer.big(id);
    writer.endMessage(mark);
  }
}

/** Decodes a Raft message. Its buffers, such as the entries' data, are views into `bytes`. */
export function decodeRaftMessage(bytes: Buffer, lo = 0, hi = bytes.length): Message {
  const reader = new ByteReader(bytes, lo, hi);
  const message = emptyRaftMessage();
  while (reader.pos < reader.end) readMessageField(reader, message, reader.tag());
  return message;
}

function readMessageField(reader: ByteReader, message: Message, tag: number): void {
  switch (tag) {
    case 8: // Field 1
      message.type = reader.int32();
      return;
    case 16: // Field 2
      message.to = reader.bigUint();
      return;
    case 24: // Field 3
      message.from = reader.bigUint();
      return;
    case 32: // Field 4
      message.term = reader.uint();
      return;
    case 40: // Field 5
      message.logTerm = reader.uint();
      return;
    case 48: // Field 6
      message.index = reader.uint();
      return;
    case 58: {
      // Field 7
      const outer = reader.enter();
      message.entries.push(readEntry(reader));
      reader.leave(outer);
      return;
    }
    case 64: // Field 8
      message.commit = reader.uint();
      return;
    case 74: {
      // Field 9
      const outer = reader.enter();
      message.snapshot ??= emptySnapshot();
      readSnapshot(reader, message.snapshot);
      reader.leave(outer);
      return;
    }
    case 80: // Field 10
      message.reject = reader.bool();
      return;
    case 88: // Field 11
      message.rejectHint = reader.uint();
      return;
    case 98: // Field 12
      message.context = reader.bytes();
      return;
    case 104: // Field 13
      message.vote = reader.bigUint();
      return;
    default:
      readAddedField(reader, tag, message);
  }
}

/** Reads one of the fields that Holdfast adds to raftpb.Message. */
function readAddedField(reader: ByteReader, tag: number, message: Message): void {
  switch (tag) {
    case STATE_DIGEST_TAG:
      message.digest = readStateDigest(reader);
      return;
    case INCARNATION_TAG:
      message.incarnation = reader.utf8();
      return;
    case READ_TERM_TAG:
      message.readTerm = reader.uint();
      return;
    case TIMELINE_TAG:
      message.timeline = reader.utf8();
      return;
    case TAKES_BOUND_TAG:
      message.takesBound = reader.bool() || undefined;
      return;
    case DISCONNECTED_TAG: {
      const ids: bigint[] = [];
      readIds(reader, tag, ids);
      message.disconnected = ids;
      return;
    }
    case PEER_NOTE_TAG:
      message.note = reader.bytes();
      return;
    default:
      reader.skip(tag);
  }
}

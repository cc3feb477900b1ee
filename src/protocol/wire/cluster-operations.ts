/** The log entries that keep the cluster's version and its members' attributes (membershippb). */
import type { ByteReader } from "#base";
import { entryCodec } from "./entry-codec.ts";
import { fieldBig, fieldBool, fieldUtf8 } from "./fields.ts";
import type { MemberAttributes } from "./messages.ts";
import { RECORD_NAMES, type RecordName, RECORDS } from "./records.ts";

/**
 * The operation that sets the cluster version. Holdfast adds `incarnation`: 16 random hex digits
 * that tell this cluster from others bootstrapped with the same flags.
 */
export type ClusterVersionSet = {
  kind: "clusterVersionSet";
  version: string;
  incarnation?: string;
};

const INCARNATION_TAG = 100 * 8 + 2;

export const CLUSTER_VERSION_CODEC = entryCodec<ClusterVersionSet>(
  1300,
  () => ({ kind: "clusterVersionSet", version: "" }),
  (reader, set) => {
    while (reader.pos < reader.end) {
      const tag = reader.tag();
      if (tag === 10) set.version = reader.utf8();
      else if (tag === INCARNATION_TAG) set.incarnation = reader.utf8();
      else reader.skip(tag);
    }
  },
  (writer, { version, incarnation }) => {
    fieldUtf8(writer, 10, version); // Field 1: ver
    if (incarnation === undefined) return;
    writer.uint(INCARNATION_TAG);
    writer.utf8(incarnation);
  },
);

export interface MemberAttributesSet extends Partial<Record<RecordName, string>> {
  kind: "memberAttributesSet";
  memberId: bigint;
  attributes: MemberAttributes;
  /**
   * The ranges of writes from another timeline of a fork that an operator has discarded, as JSON
   * (#lineage).
   */
  waived?: string;
}

/** The tag of the `waived` field, which etcd skips. */
const WAIVED_TAG = 111 * 8 + 2;

export const MEMBER_ATTRIBUTES_CODEC = entryCodec<MemberAttributesSet>(
  1301,
  () => ({ kind: "memberAttributesSet", memberId: 0n, attributes: { name: "", clientUrls: [] } }),
  (reader, set) => {
    while (reader.pos < reader.end) {
      const tag = reader.tag();
      const record = RECORD_NAMES.find((name) => RECORDS[name].field * 8 + 2 === tag);
      if (tag === 8) set.memberId = reader.bigUint();
      else if (tag === 18) readAttributes(reader, set.attributes);
      else if (tag === WAIVED_TAG) set.waived = reader.utf8();
      else if (record !== undefined) set[record] = reader.utf8();
      else reader.skip(tag);
    }
  },
  (writer, set) => {
    fieldBig(writer, 8, set.memberId); // Field 1: member_ID
    writer.byte(18); // Field 2: member_attributes
    const mark = writer.beginMessage();
    fieldUtf8(writer, 10, set.attributes.name); // Field 1: name
    for (const url of set.attributes.clientUrls) {
      writer.byte(18); // Field 2: client_urls
      writer.utf8(url);
    }
    writer.endMessage(mark);
    for (const name of RECORD_NAMES) {
      if (set[name] === undefined) continue;
      writer.uint(RECORDS[name].field * 8 + 2);
      writer.utf8(set[name]);
    }
    if (set.waived === undefined) return;
    writer.uint(WAIVED_TAG);
    writer.utf8(set.waived);
  },
);

function readAttributes(reader: ByteReader, attributes: MemberAttributes): void {
  const outer = reader.enter();
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag === 10) attributes.name = reader.utf8();
    else if (tag === 18) attributes.clientUrls.push(reader.utf8());
    else reader.skip(tag);
  }
  reader.leave(outer);
}

export const DOWNGRADE_CODEC = entryCodec(
  1302,
  () => ({ kind: "downgradeInfoSet" as const, enabled: false, version: "" }),
  (reader, set) => {
    while (reader.pos < reader.end) {
      const tag = reader.tag();
      if (tag === 8) set.enabled = reader.bool();
      else if (tag === 18) set.version = reader.utf8();
      else reader.skip(tag);
    }
  },
  (writer, { enabled, version }) => {
    fieldBool(writer, 8, enabled); // Field 1: enabled
    fieldUtf8(writer, 18, version); // Field 2: ver
  },
);

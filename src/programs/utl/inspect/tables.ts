/** What `dump` prints for each table of a store. It never prints a password's hash. */
import { PermissionType } from "#auth";
import { bytesFromLatin1, type Key } from "#base";
import { formatId } from "#datadir";
import { idText } from "#feature";
import { shown } from "#key-view";
import type { UndoRange } from "#undo";
import { allV2Nodes } from "#v2store";
import { alarmName } from "#wire";
import { type LocalState, pairsOf } from "./local-state.ts";
import { type OutputFields, pairFields } from "./output.ts";

interface Row {
  /** Begins a line of text. JSON has `head` in its place. */
  readonly title: string;
  readonly head: OutputFields;
  readonly fields?: OutputFields;
}

export interface Table {
  /** A row's `type` in JSON. */
  readonly type: string;
  /** What the summary counts. */
  readonly noun: string;
  readonly takesPrefix?: true;
  rows(state: LocalState, span: UndoRange): Iterable<Row> | AsyncIterable<Row>;
}

const textRow = (field: string, bytes: Buffer, fields: OutputFields): Row => ({
  title: shown(bytes),
  head: { [field]: bytes },
  fields,
});
const namedRow = (name: string, fields: OutputFields): Row => ({
  title: shown(Buffer.from(name)),
  head: { name },
  fields,
});
const isIn = ({ from, to }: UndoRange, key: Key): boolean => key >= from && (!to || key < to);
const permissionName = (type: number): string | number =>
  Object.entries(PermissionType).find(([, number]) => number === type)?.[0] ?? type;

export const TABLES: Readonly<Record<string, Table>> = {
  keys: {
    type: "key",
    noun: "key",
    takesPrefix: true,
    async *rows({ store }, span) {
      for await (const pair of pairsOf(store, span)) {
        const key = bytesFromLatin1(pair.key);
        const head = { key, create_revision: pair.createRevision, version: pair.version };
        yield { title: shown(key), head, fields: pairFields(pair) };
      }
    },
  },
  leases: {
    type: "lease",
    noun: "lease",
    takesPrefix: true,
    *rows({ store, machine: { stored } }, span) {
      for (const lease of stored.leases.list(0)) {
        const keys = store.leasedKeys(lease)?.sort() ?? [];
        if (span.to !== "" && !keys.some((key) => isIn(span, key))) continue;
        const id = idText(lease) ?? "0";
        const ttl = stored.leases.grantedTtlSeconds(lease);
        yield { title: id, head: { id }, fields: { ttl, keys: keys.map(bytesFromLatin1) } };
      }
    },
  },
  users: {
    type: "user",
    noun: "user",
    rows: ({ machine: { auth } }) =>
      auth.userNames().map((name) => {
        const user = auth.user(name);
        return namedRow(name, { roles: user?.roles, has_password: !!user?.passwordHash.length });
      }),
  },
  roles: {
    type: "role",
    noun: "role",
    rows: ({ machine: { auth } }) =>
      auth.roleNames().map((name) => {
        const permissions = auth.role(name)?.permissions.map(({ type, key, rangeEnd }) => ({
          type: permissionName(type),
          key: bytesFromLatin1(key),
          range_end: rangeEnd === "" ? undefined : bytesFromLatin1(rangeEnd),
        }));
        return namedRow(name, { permissions });
      }),
  },
  members: {
    type: "member",
    noun: "member",
    rows: ({ machine }) =>
      machine.members().map(({ id, name, peerUrls, clientUrls, isLearner }) => ({
        title: formatId(id),
        head: { id: formatId(id) },
        fields: { name, peer_urls: peerUrls, client_urls: clientUrls, is_learner: isLearner },
      })),
  },
  alarms: {
    type: "alarm",
    noun: "alarm",
    rows: ({ machine }) =>
      machine.stored.alarms.list().map(({ alarm, memberId }) => ({
        title: alarmName(alarm),
        head: { alarm: alarmName(alarm) },
        fields: { member: formatId(memberId) },
      })),
  },
  quotas: {
    type: "quota",
    noun: "quota",
    *rows({ machine: { quotas } }) {
      for (const { spec, bytes, keys } of quotas.prefixes) {
        yield textRow("prefix", bytesFromLatin1(spec.prefix), {
          max_bytes: spec.bytesMax || undefined,
          max_keys: spec.keysMax || undefined,
          warn_only: spec.isWarnOnly,
          bytes,
          keys,
        });
      }
      for (const [user, { requestsPerSecondMax, isWarnOnly }] of quotas.users) {
        const fields = { max_rate: requestsPerSecondMax, warn_only: isWarnOnly };
        yield { title: `user ${shown(Buffer.from(user))}`, head: { user }, fields };
      }
    },
  },
  v2: {
    type: "v2_key",
    noun: "v2 key",
    takesPrefix: true,
    *rows({ backend }, span) {
      for (const { key, value, modifiedIndex, expiresAtMs, depth } of allV2Nodes(backend)) {
        if (depth === 0 || !isIn(span, key)) continue;
        yield textRow("key", bytesFromLatin1(key), {
          modified_index: modifiedIndex,
          expires: expiresAtMs === 0 ? undefined : new Date(expiresAtMs).toISOString(),
          ...(value === undefined ? { dir: true } : { value: bytesFromLatin1(value) }),
        });
      }
    },
  },
};

/**
 * The replicated record of leader priorities, and the changes to it. Pure. It is stored as JSON;
 * later releases may add fields.
 */
import { PRIORITY_DEFAULT } from "#base";
import { array, count, hexId, type Infer, object, parseAs, string } from "#schema";

export const PRIORITY_MAX = 1_000;
/**
 * How many rows of removed members are kept, so that replacements inherit their priority. The
 * oldest are dropped first.
 */
const FORMER_ROWS_MAX = 16;

type Row = Infer<typeof ROW>;
const ROW = object({
  id: hexId,
  name: string,
  /** The member's --leader-priority at its last start. */
  flag: count,
  /** The priority set at run time, which takes precedence over `flag`. */
  override: count.optional(),
});

export type PriorityRecord = Infer<typeof RECORD>;
const RECORD = object({
  /** The members' priorities. A member with only the default priority has no row. */
  rows: array(ROW),
  /** The term whose leader an operator chose. Priorities do not move leadership in that term. */
  heldTerm: count.optional(),
});

export const EMPTY_RECORD: PriorityRecord = { rows: [] };

/** A member, with its ID in hex. */
export type Named = Pick<Row, "id" | "name">;

/** Undefined if `text` is not a valid record. */
export function decodeRecord(text: string): PriorityRecord | undefined {
  return parseAs(RECORD, text);
}

export function rowOf({ rows }: PriorityRecord, id: string): Pick<Row, "flag" | "override"> {
  return rows.find((row) => row.id === id) ?? { flag: PRIORITY_DEFAULT };
}

/**
 * Returns the record updated with the --leader-priority of `self`, or undefined if nothing changes.
 * A run-time override is kept until the flag changes, and is inherited by a replacement member with
 * the same name.
 */
export function withFlag(
  record: PriorityRecord,
  self: Named,
  flag: number,
  memberIds: readonly string[],
): PriorityRecord | undefined {
  const own = record.rows.find(({ id }) => id === self.id);
  const before =
    own ?? record.rows.findLast(({ id, name }) => name === self.name && !memberIds.includes(id));
  if (before === undefined ? flag === PRIORITY_DEFAULT : own?.flag === flag) return undefined;
  const override = before?.flag === flag ? before.override : undefined;
  const rest = { ...record, rows: record.rows.filter((row) => row !== before) };
  return withRow(rest, { ...self, flag, override }, memberIds);
}

/** Sets a member's run-time priority, or removes it if undefined. Also clears `heldTerm`. */
export function withOverride(
  record: PriorityRecord,
  member: Named,
  override: number | undefined,
  memberIds: readonly string[],
): PriorityRecord {
  const row = { ...rowOf(record, member.id), ...member, override };
  return withRow({ ...record, heldTerm: undefined }, row, memberIds);
}

function withRow(record: PriorityRecord, row: Row, memberIds: readonly string[]): PriorityRecord {
  const others = record.rows.filter(({ id }) => id !== row.id);
  const former = others.filter(({ id }) => !memberIds.includes(id)).slice(-FORMER_ROWS_MAX);
  const current = others.filter(({ id }) => memberIds.includes(id));
  const isDefault = row.flag === PRIORITY_DEFAULT && row.override === undefined;
  return { ...record, rows: [...former, ...current, ...(isDefault ? [] : [row])] };
}

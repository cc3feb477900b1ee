/**
 * Registers voter zones (the zones whose hosts may become voters) as a feature that every member
 * must support before it is used. The zones are a field of the fleet record, which has no kind of
 * entry of its own. But a leader that ignores the field would not keep the replicas in the other
 * zones as they are.
 */
import { parseJsonObject, stringsOf } from "#base";
import type { StoredFeature } from "#feature";
import { decodeConfStateRow, META_CONF_STATE } from "./conf-state.ts";
import { recordFeature, StoredRecord } from "./stored-record.ts";

const CLEAR = "run `holdfast ctl fleet voter-zones --clear`";

export class VoterZones {
  readonly #fleet: StoredRecord;
  /** The fleet record's JSON when `#fields` was last parsed from it, to avoid parsing it again. */
  #text: string | undefined;
  #fields = { isSet: false, lastIndex: 0 };

  constructor(fleet: StoredRecord) {
    this.#fleet = fleet;
  }

  /** Whether voter zones are set, and the last log index when they were last cleared (or 0). */
  get fields(): { readonly isSet: boolean; readonly lastIndex: number } {
    const { text } = this.#fleet;
    if (text === this.#text) return this.#fields;
    const { voterZones, voterZonesUntil } = parseJsonObject(text ?? "") ?? {};
    this.#text = text;
    this.#fields = {
      isSet: stringsOf(voterZones).length > 0,
      lastIndex: typeof voterZonesUntil === "number" ? voterZonesUntil : 0,
    };
    return this.#fields;
  }
}

export const VOTER_ZONES_FEATURE: StoredFeature<VoterZones, never, never> = {
  ...recordFeature("fleet"),
  entries: "none",
  holdsData: () => false,
  beforeExport(backend) {
    const row = backend.get("meta", META_CONF_STATE);
    const learners = (row && decodeConfStateRow(row))?.learners.length ?? 0;
    const { isSet } = new VoterZones(new StoredRecord(backend, "fleet")).fields;
    const warnings: string[] = [];
    if (isSet) {
      warnings.push(
        `a Holdfast leader sends etcd nothing while there are voter zones, so ${CLEAR}, or ` +
          "export all members before you start any",
      );
    }
    if (learners > 1)
      warnings.push(`replicas are learners to etcd, so start it with --max-learners=${learners}`);
    return warnings.length === 0 ? undefined : { warning: warnings.join("; ") };
  },
  downgrade: {
    isInUse: (zones) => zones.fields.isSet,
    fence: {
      lastIndex: (zones) => zones.fields.lastIndex,
      message:
        "not replicating to a member that lacks voter zones, which this fleet uses; run Holdfast " +
        `on it, or ${CLEAR}`,
    },
  },
};

/**
 * Lists the features that have replicated state, such as leases and authentication. Applying
 * entries, the audit log, restore, export, import and feature negotiation all use this list, so a
 * new feature needs to be registered only in this file.
 */
import { ALARM_FEATURE, type AlarmResult, type AlarmSet } from "#alarm";
import { AUTH_FEATURE, type AuthResult, AuthStore } from "#auth";
import type { Backend } from "#backend";
import type { StoredFeature } from "#feature";
import { LEASE_FEATURE, type LeaseResult, type Lessor } from "#lease";
import type { Store } from "#mvcc";
import { QUOTA_FEATURE, type QuotaResult, QuotaTable } from "#quotas";
import { V2_FEATURE, type V2Result, V2Store } from "#v2store";
import type { RaftOperation } from "#wire";
import { FLEET_FEATURE } from "./fleet-record.ts";
import { recordFeature, StoredRecord } from "./stored-record.ts";
import { VOTER_ZONES_FEATURE, VoterZones } from "./voter-zones.ts";

/**
 * All stored features, by name. Add new features at the end. Never rename one, because members use
 * these names to tell each other which features they support.
 */
export const STORED_FEATURES = {
  alarms: ALARM_FEATURE,
  auth: AUTH_FEATURE,
  leases: LEASE_FEATURE,
  quota: QUOTA_FEATURE,
  v2: V2_FEATURE,
  fleet: FLEET_FEATURE,
  features: recordFeature("features"),
  priorities: recordFeature("priorities"),
  tokenId: recordFeature("tokenId"),
  voterZones: VOTER_ZONES_FEATURE,
} satisfies { [Name in FeatureName]: StoredFeature<States[Name], RaftOperation, FeatureResult> };

export type FeatureResult = AlarmResult | AuthResult | LeaseResult | QuotaResult | V2Result;

/** Reads each feature's state from the store. */
export function openStates({ backend, store, lessor, alarms }: StateParts) {
  const fleet = new StoredRecord(backend, "fleet");
  return {
    alarms,
    auth: new AuthStore(backend),
    leases: lessor,
    quota: new QuotaTable(backend, store),
    v2: new V2Store(backend),
    fleet,
    features: new StoredRecord(backend, "features"),
    priorities: new StoredRecord(backend, "priorities"),
    tokenId: new StoredRecord(backend, "tokenId"),
    voterZones: new VoterZones(fleet),
  };
}

export interface StateParts {
  readonly backend: Backend;
  readonly store: Store;
  readonly lessor: Lessor;
  readonly alarms: AlarmSet;
}

export type States = Readonly<ReturnType<typeof openStates>>;
export type FeatureName = keyof States;
type Declared = (typeof STORED_FEATURES)[FeatureName]["entries"];
export type FeatureKind = Exclude<Declared, "none">["kinds"][number];

/** STORED_FEATURES as a list. Pass `states[row.name]` as the state to a row's functions. */
export const FEATURE_ROWS = (Object.keys(STORED_FEATURES) as FeatureName[]).map(
  (name): StoredFeature & { name: FeatureName } => ({ ...STORED_FEATURES[name], name }),
);

/** Maps each kind of entry to its feature. Core kinds, such as put and txn, are not listed. */
export const FEATURE_OF_KIND = new Map(
  FEATURE_ROWS.flatMap(({ name, entries }) =>
    entries === "none" ? [] : entries.kinds.map((kind) => [kind, { name, entries }] as const),
  ),
);

/** The features that may be used only if every member supports them. */
export const NEGOTIATED_FEATURES = FEATURE_ROWS.flatMap(({ name, downgrade }) =>
  downgrade === "compatible" ? [] : [{ name, ...downgrade }],
);

/** The names of the features that a member of this release tells its peers it supports. */
export const PEER_FEATURES: readonly string[] = NEGOTIATED_FEATURES.map(({ name }) => name);

/** Lets every feature correct a store that etcd has written. */
export function correctAfterEtcd(backend: Backend, source: "import" | "snapshot"): void {
  for (const { afterEtcd } of FEATURE_ROWS) if (afterEtcd !== "nothing") afterEtcd(backend, source);
}

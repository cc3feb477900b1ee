/**
 * Every flag of the server: those of etcd 3.4 to 3.8, and Holdfast's own. They are declared in
 * flags/; this file joins the groups and derives the type of their values.
 */
import { ACCESS_FLAGS } from "./flags/access.ts";
import { AGENT_FLAGS } from "./flags/agent.ts";
import { CLUSTERING_FLAGS } from "./flags/clustering.ts";
import { HOLDFAST_FLAGS } from "./flags/holdfast.ts";
import {
  GATE_BY_EXPERIMENTAL,
  IGNORED_BY_ETCD,
  LEGACY_FLAGS,
  ONCE_EXPERIMENTAL,
} from "./flags/legacy.ts";
import { MAINTENANCE_FLAGS, UNSAFE_FLAGS } from "./flags/maintenance.ts";
import { MEMBER_FLAGS } from "./flags/member.ts";
import { AUDIT_FLAGS, LOGGING_FLAGS, MONITORING_FLAGS } from "./flags/monitoring.ts";
import type { FlagSpec, FlagValues } from "./flags/spec.ts";
import { TLS_FLAGS } from "./flags/tls.ts";

/** The groups of flags, keyed by their headings in --help and in the order shown there. */
const SECTIONS = {
  Member: MEMBER_FLAGS,
  Clustering: CLUSTERING_FLAGS,
  TLS: TLS_FLAGS,
  "Access control": ACCESS_FLAGS,
  Monitoring: MONITORING_FLAGS,
  Logging: LOGGING_FLAGS,
  "Audit log": AUDIT_FLAGS,
  Maintenance: MAINTENANCE_FLAGS,
  Unsafe: UNSAFE_FLAGS,
  Holdfast: HOLDFAST_FLAGS,
  Agent: AGENT_FLAGS,
  "Older etcd versions": LEGACY_FLAGS,
};

type Intersection<Union> = (Union extends unknown ? (group: Union) => void : never) extends (
  all: infer All,
) => void
  ? All
  : never;
type Specs = Intersection<(typeof SECTIONS)[keyof typeof SECTIONS]>;

type ValueOf<Spec> = Spec extends { readonly choices: readonly (infer Choice)[] }
  ? Choice
  : Spec extends FlagSpec
    ? FlagValues[Spec["kind"]]
    : never;

export type FlagName = keyof Specs;

/**
 * The health check verifies that all hosts agree on certain flags. For these flags it compares
 * their effect instead of their value: for example, a file's content instead of its path.
 */
export type EffectFlagName = {
  [Name in FlagName]: Specs[Name] extends { readonly agreement: "effect" } ? Name : never;
}[FlagName];

/** The parsed and validated value of every flag, by its name on the command line. */
export type Flags = { readonly [Name in FlagName]: ValueOf<Specs[Name]> };

export interface Flag extends FlagSpec {
  readonly name: string;
  readonly default: string;
  /** The flag's heading in --help. Deprecated flag names have none and are not listed. */
  readonly section?: string;
  /** For a deprecated flag name: the current flag that gets its value. */
  readonly replacedBy?: string;
}

const DECLARED: readonly Flag[] = Object.entries(SECTIONS).flatMap(([section, specs]) =>
  Object.entries<FlagSpec>(specs).map(([name, spec]) => ({ name, section, default: "", ...spec })),
);

type SettingOf<Spec> = Spec extends { readonly setting: infer Name extends string } ? Name : never;
type DeclaredSettings = { readonly [Name in FlagName as SettingOf<Specs[Name]>]: Flags[Name] };

/** Returns the values of the flags that declare a `setting`, keyed by the setting's name. */
export function declaredSettings(flags: Flags): DeclaredSettings {
  const entries = DECLARED.flatMap(({ name, setting }) =>
    setting === undefined ? [] : [[setting, flags[name as FlagName]]],
  );
  return Object.fromEntries(entries) as DeclaredSettings;
}

function experimentalSpelling(current: FlagName): Flag {
  const { kind, default: text } = DECLARED.find(({ name }) => name === current) as Flag;
  const help = `Old name of --${current}.`;
  return {
    name: `experimental-${current}`,
    kind,
    agreement: "none",
    default: text,
    help,
    replacedBy: current,
  };
}

/** Feature gates of etcd 3.7 and 3.8, and their defaults. */
export const FEATURE_GATES: Readonly<Record<string, boolean>> = {
  AllAlpha: false,
  AllBeta: false,
  StopGRPCServiceOnDefrag: false,
  InitialCorruptCheck: false,
  CompactHashCheck: false,
  LeaseCheckpoint: false,
  LeaseCheckpointPersist: false,
  SetMemberLocalAddr: false,
  PriorityRequest: false,
  TxnModeWriteWithSharedBuffer: true,
  FastLeaseKeepAlive: true,
  NonBlockingDefrag: true,
};

export const FLAGS: readonly Flag[] = [
  ...DECLARED,
  ...ONCE_EXPERIMENTAL.map(experimentalSpelling),
  ...Object.entries(GATE_BY_EXPERIMENTAL).map(
    ([name, gate]): Flag => ({
      name,
      kind: "bool",
      agreement: "none",
      default: String(FEATURE_GATES[gate]),
      help: `Old name of the feature gate ${gate}.`,
      ignored: MAINTENANCE_FLAGS["feature-gates"].ignored,
    }),
  ),
  ...IGNORED_BY_ETCD.map(
    (name): Flag => ({
      name,
      kind: "bool",
      agreement: "none",
      default: "false",
      help: name.startsWith("test.") ? "A flag of Go's tests." : "A flag of etcd 0.4.",
      ignored: "etcd ignores it too",
    }),
  ),
];

export const FLAG_BY_NAME: ReadonlyMap<string, Flag> = new Map(
  FLAGS.map((flag) => [flag.name, flag]),
);

/** Whether the flag is in one of the groups that Holdfast adds to etcd's. */
export function isOwn({ section }: Flag): boolean {
  return section === "Holdfast" || section === "Agent" || section === "Audit log";
}

/** Whether etcd 3.`minorVersion` no longer has the flag. */
export function isRemoved({ untilMinor }: Flag, minorVersion: number): boolean {
  return untilMinor !== undefined && minorVersion > untilMinor;
}

/** The flag's description, with a note if Holdfast does not implement it. */
export function describeFlag({ help, ignored, unsupported }: Flag): string {
  if (ignored !== undefined) return `${help} No effect: ${ignored}.`;
  return unsupported === undefined ? help : `${help} Not supported: ${unsupported}.`;
}

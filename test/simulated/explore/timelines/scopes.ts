/** The clusters that the search starts from, and what may happen to each. */
import { append, newCluster, writeTo } from "./log.ts";
import type { Mishap } from "./mishaps.ts";
import { type Bounds, changed, type Host, started, type World } from "./world.ts";

/** Hosts are named by the letters a to f, and a string lists several. */
export interface Scope {
  readonly name: string;
  readonly voters: string;
  readonly replicas?: string;
  readonly empty?: string;
  readonly withoutAgent?: string;
  /** All hosts have just been started on data without a lineage. */
  readonly isUpgraded?: boolean;
  readonly hasStaleReports?: boolean;
  /** Leaders commit entries that are no writes, and keep their members. */
  readonly hasHousekeeping?: boolean;
  /** Sides serve, wait and restart. Otherwise all sides count as having started together. */
  readonly tracksService?: boolean;
  readonly mishaps: readonly Mishap[];
  /** For CI. */
  readonly small: Bounds;
  /** For the gate. */
  readonly large: Bounds;
}

function upTo(mishaps: number, writes: number, changes: number, uploads = 0): Bounds {
  return { mishaps, writes, changes, uploads };
}

const FLEET: readonly Mishap[] = ["wipe", "rollback", "wrong-join", "disaster"];

const SCOPES: readonly Scope[] = [
  {
    name: "volumes",
    voters: "abc",
    mishaps: ["rollback", "missing-data-volume", "returning-volume"],
    small: upTo(2, 1, 0),
    large: upTo(2, 2, 0),
  },
  {
    name: "restores",
    voters: "abc",
    mishaps: ["restore"],
    small: upTo(1, 2, 0, 1),
    large: upTo(2, 2, 0, 1),
  },
  {
    name: "starts",
    voters: "abc",
    mishaps: ["mixed-restore", "repeated-restore", "missing-wal-volume"],
    small: upTo(2, 1, 0),
    large: upTo(2, 2, 0),
  },
  {
    name: "fleet",
    voters: "abc",
    empty: "d",
    mishaps: ["wipe", "rollback"],
    small: upTo(1, 1, 1),
    large: upTo(1, 2, 1),
  },
  {
    name: "choices",
    voters: "abc",
    mishaps: ["rollback", "disaster"],
    small: upTo(2, 1, 0),
    large: upTo(2, 2, 0),
  },
  {
    name: "successor",
    voters: "abc",
    empty: "d",
    mishaps: ["disaster", "wipe"],
    small: upTo(1, 1, 1),
    large: upTo(2, 1, 1),
  },
  {
    name: "copies",
    voters: "ab",
    empty: "de",
    hasHousekeeping: true,
    mishaps: ["copy"],
    small: upTo(1, 1, 0),
    large: upTo(1, 1, 1),
  },
  {
    name: "clone",
    voters: "abc",
    empty: "d",
    hasStaleReports: true,
    mishaps: ["copy"],
    small: upTo(1, 1, 0),
    large: upTo(1, 2, 0),
  },
  {
    name: "single",
    voters: "a",
    empty: "b",
    mishaps: [...FLEET, "copy"],
    small: upTo(2, 2, 0),
    large: upTo(3, 2, 1),
  },
  {
    name: "replicas",
    voters: "a",
    replicas: "bc",
    mishaps: FLEET,
    small: upTo(1, 2, 0),
    large: upTo(2, 2, 0),
  },
  {
    name: "stale",
    voters: "abc",
    empty: "d",
    hasStaleReports: true,
    mishaps: ["rollback", "disaster"],
    small: upTo(1, 2, 0),
    large: upTo(1, 2, 1),
  },
  {
    name: "backups",
    voters: "abc",
    mishaps: ["disaster", "restore"],
    small: upTo(1, 1, 0, 1),
    large: upTo(2, 1, 0, 2),
  },
  {
    name: "bootstrap",
    voters: "",
    empty: "abc",
    mishaps: ["wipe", "disaster"],
    small: upTo(1, 1, 1),
    large: upTo(2, 1, 2),
  },
  {
    name: "no-agents",
    voters: "abc",
    withoutAgent: "abc",
    mishaps: ["rollback", "empty-start", "disaster", "force-new-cluster"],
    small: upTo(2, 1, 0),
    large: upTo(2, 2, 1),
  },
  {
    name: "some-agents",
    voters: "abc",
    empty: "d",
    withoutAgent: "ab",
    mishaps: ["rollback", "disaster", "force-new-cluster"],
    small: upTo(1, 1, 0),
    large: upTo(1, 2, 1),
  },
  {
    name: "upgraded",
    voters: "abc",
    empty: "d",
    isUpgraded: true,
    mishaps: ["rollback", "disaster"],
    small: upTo(1, 2, 0),
    large: upTo(1, 2, 1),
  },
];

/** An operator acts on the wrong host, forgets old hosts, or undoes a step. */
const MISTAKES: readonly Omit<Scope, "tracksService">[] = [
  {
    name: "wrong-recovery",
    voters: "abc",
    mishaps: ["offline-recovery", "disaster"],
    small: upTo(1, 1, 0, 1),
    large: upTo(2, 1, 0, 1),
  },
  {
    name: "undone-recovery",
    voters: "abc",
    mishaps: ["offline-recovery", "undo"],
    small: upTo(2, 1, 0),
    large: upTo(2, 2, 0),
  },
  {
    name: "wrong-restore",
    voters: "abc",
    mishaps: ["restore"],
    small: upTo(1, 1, 0, 1),
    large: upTo(1, 2, 0, 1),
  },
  {
    name: "forgotten-hosts",
    voters: "abc",
    empty: "de",
    mishaps: ["restore-beside-old-hosts"],
    small: upTo(1, 1, 0),
    large: upTo(1, 2, 0),
  },
];

const WITHOUT_AGENT = { "": "", "-no-agents": "abcdef", "-some-agents": "ace" };

const IN_BOTH_MODES = ["volumes", "restores", "starts", "fleet", "choices", "replicas", "backups"];

export const TIMELINE_SCOPES: readonly Scope[] = [
  ...SCOPES,
  ...SCOPES.filter(({ name }) => IN_BOTH_MODES.includes(name)).map((scope) => ({
    ...scope,
    name: `${scope.name}-no-agents`,
    withoutAgent: "abcdef",
  })),
  ...MISTAKES.flatMap((scope) =>
    Object.entries(WITHOUT_AGENT).map(([suffix, withoutAgent]) => ({
      ...scope,
      name: scope.name + suffix,
      withoutAgent,
      tracksService: true,
    })),
  ),
];

export function firstWorld(scope: Scope, hasGate: boolean): World {
  const { voters, replicas = "", empty = "", withoutAgent = "", isUpgraded } = scope;
  const seats = (voters + replicas)
    .split("")
    .map((host) => ({ id: host, host, isLearner: replicas.includes(host) }));
  const created = newCluster("c0", "c0", seats);
  const log = append(created, writeTo(created, 1));
  const hosts = (voters + replicas + empty).split("").map((name, at) => {
    const host: Host = {
      name,
      hasAgent: !withoutAgent.includes(name),
      hasGate,
      bootstrapExpect: voters === "" ? 2 : 0,
      ticket: 0,
    };
    if (empty.includes(name)) return host;
    return changed(
      started(host, log, name),
      isUpgraded ? { upgradedAt: log } : { isInOffice: at === 0 },
    );
  });
  const backups = scope.mishaps.some((name) => name.startsWith("restore")) ? [log] : [];
  return { hosts, backups, used: upTo(0, 0, 0), tracksService: scope.tracksService === true };
}

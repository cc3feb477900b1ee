/**
 * Checks a history of rights. A call that succeeds must have been permitted at some moment between
 * its start and its end. Each exception that docs/guarantees.md states is one rule of `EXCEPTIONS`.
 */
import { isDeepStrictEqual } from "node:util";
import type { Problem } from "./history.ts";
import {
  type Change,
  changed,
  type Credential,
  type Need,
  permits,
  type Rights,
} from "./permissions.ts";

/** The rights from one committed change to the next. Below, periods are named by their position. */
export interface Period {
  readonly rights: Rights;
  /** The revision of the keys when the period began. */
  readonly revision: number;
}

interface Span {
  readonly from: number;
  readonly to: number;
}

/** A call, or one response of a stream. */
export interface Access extends Span {
  readonly text: string;
  /** "current" has no exception. "local" reads or maintains one member's own store. */
  readonly kind: "current" | "local" | "event" | "lease";
  readonly credential: Credential;
  readonly needs: readonly Need[];
  readonly outcome: "served" | "denied";
  /** The newest revision in the data of the response, or 0. */
  readonly revision: number;
  /** The oldest period that a member had applied when it got the call. */
  readonly applied: number;
  /** The period in which the dialed member started. */
  readonly started: number;
  readonly isReplica: boolean;
  /** Whether a member that got the call already had the certificate in its revocation list. */
  readonly isRevocationKnown: boolean;
}

export interface RightsHistory {
  readonly periods: readonly Period[];
  readonly accesses: readonly Access[];
  readonly acknowledged: readonly (Span & { readonly change: Change })[];
}

type Exception = (access: Access, periods: readonly Period[]) => Access;

/** The member's own rights, which are at least those from when it started. */
function byOwnRights(access: Access): Access {
  return { ...access, from: Math.min(access.from, Math.max(access.applied, access.started)) };
}

/** Each rule turns an access into one that is easier to permit. They are applied in this order. */
export const EXCEPTIONS = {
  "a restarted replica": (access) => (access.isReplica ? { ...access, started: 0 } : access),

  "local data, local rights": (access, periods) => {
    if (access.kind !== "local" && access.kind !== "event") return access;
    // The rights are never older than the data.
    const written = periods.findLastIndex(({ revision }) => revision < access.revision);
    return { ...access, from: Math.max(byOwnRights(access).from, written) };
  },

  "leases that change no key": (access) => (access.kind === "lease" ? byOwnRights(access) : access),

  "an open watch outlives its token": (access) => {
    const { kind, credential } = access;
    if (kind !== "event" || credential.kind !== "token") return access;
    return {
      ...access,
      credential: { kind: "certificate", user: credential.user, isRevoked: false },
    };
  },

  "a revocation that a host lacks": (access) => {
    const { credential, isRevocationKnown } = access;
    if (credential.kind !== "certificate" || isRevocationKnown) return access;
    return { ...access, credential: { ...credential, isRevoked: false } };
  },
} satisfies Record<string, Exception>;

export function rightsProblems(
  { periods, accesses, acknowledged }: RightsHistory,
  exceptions: readonly Exception[] = Object.values(EXCEPTIONS),
): Problem[] {
  const during = ({ from, to }: Span): Rights[] =>
    periods.slice(from, to + 1).map(({ rights }) => rights);
  const problems: Problem[] = [];
  const report = (check: string, what: object, span: Span): void => {
    const lines = [what, ...during(span)].map((one) => JSON.stringify(one));
    problems.push({ check, text: lines.join("\n  under ") });
  };
  for (const access of accesses) {
    if (access.outcome === "served") {
      const eased = exceptions.reduce((one, rule) => rule(one, periods), access);
      if (!during(eased).some((rights) => permits(rights, eased.credential, eased.needs)))
        report("nothing without permission", access, eased);
    } else {
      // A member may refuse any call by its own rights.
      const span = { from: Math.min(access.from, access.applied), to: access.to };
      if (during(span).every((rights) => permits(rights, access.credential, access.needs)))
        report("no denial with permission", access, span);
    }
  }
  for (const one of acknowledged) {
    if (!during(one).some((rights) => isDeepStrictEqual(changed(rights, one.change), rights)))
      report("a change of rights takes effect", one.change, one);
  }
  return problems;
}

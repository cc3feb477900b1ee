/**
 * Compares the certificate revocations in the hosts' secret files and CRLs. Pure.
 *
 * A member with an outdated list would accept a revoked certificate, so each member also enforces
 * the lists that it last fetched from the other hosts. It shares only its own list and those of
 * hosts that have left, so a revocation ends once it is removed from every host's file.
 */
import { diagnose, type Finding } from "#runbook";
import { array, count, type Infer, object, string } from "#schema";

/** The maximum number of names and serial numbers that a finding lists. */
const NAMED_MAX = 5;
const FILES = ["--cluster-secret-file", "--client-crl-file", "--peer-crl-file"] as const;

/** The certificate revocations in the files of one host, named by `host`. */
export type Lists = Infer<typeof LISTS>;
export const LISTS = object({
  host: string,
  /**
   * The IDs of the secrets in the host's secret file. `serials` and `names` revoke certificates
   * that were issued from these secrets.
   */
  secretIds: array(string),
  serials: array(string),
  names: array(object({ name: string, count })),
  /** The serial numbers in --client-crl-file and --peer-crl-file. */
  client: array(string),
  peer: array(string),
});

/**
 * The certificates that one host's files revoke. `client` or `peer` is undefined if that port does
 * not use TLS.
 */
export interface RevocationState {
  readonly secretId: string | undefined;
  readonly serials: ReadonlySet<string>;
  readonly names: ReadonlyMap<string, number>;
  readonly client: ReadonlySet<string> | undefined;
  readonly peer: ReadonlySet<string> | undefined;
}

/**
 * Returns the revocations that are in `lists` but not in `has`, grouped by the flag of the file
 * that should contain them.
 */
export function lacking(
  lists: Lists,
  has: RevocationState,
): Record<(typeof FILES)[number], string[]> {
  const { secretIds, serials, names, client, peer } = lists;
  const ofSecret = [
    ...serials.filter((serial) => !has.serials.has(serial)),
    ...names.flatMap(({ name, count }) => ((has.names.get(name) ?? 0) < count ? name : [])),
  ];
  return {
    "--cluster-secret-file": secretIds.includes(has.secretId ?? "") ? ofSecret : [],
    "--client-crl-file": client.filter((one) => has.client?.has(one) === false),
    "--peer-crl-file": peer.filter((one) => has.peer?.has(one) === false),
  };
}

/**
 * Converts the revocation lists that a host reported to a RevocationState. The lists do not say
 * which of the host's ports use TLS, so that is copied from `like`, the state of another host.
 */
export function revocationStateOf(
  lists: Lists | undefined,
  like: RevocationState,
): RevocationState {
  return {
    secretId: lists === undefined ? like.secretId : lists.secretIds[0],
    serials: new Set(lists?.serials),
    names: new Map(lists?.names.map((one) => [one.name, one.count])),
    client: like.client && new Set(lists?.client),
    peer: like.peer && new Set(lists?.peer),
  };
}

interface Compared {
  readonly name: string;
  /** The host's revocation lists. Undefined if the host revokes nothing. */
  readonly lists: Lists | undefined;
  readonly has: RevocationState;
}

/**
 * Returns a finding for each of a host's files that lacks revocations listed in `all`. The findings
 * identify the revoked certificates only if `isRoot` is true.
 */
export function missingFrom(
  { name, lists, has }: Compared,
  all: readonly Lists[],
  isRoot: boolean,
): Finding[] {
  const compared = all.map((other) => ({ other, by: lacking(other, has) }));
  return FILES.flatMap((file) => {
    const from = compared.filter(({ by }) => by[file].length > 0);
    const missing = [...new Set(from.flatMap(({ by }) => by[file]))];
    if (missing.length === 0) return [];
    const hosts = [...new Set(from.map(({ other }) => other.host))];
    const revoked = missing.slice(0, isRoot ? NAMED_MAX : 0);
    const hasOwn = from.some(
      ({ other }) =>
        lists !== undefined && lacking(lists, revocationStateOf(other, has))[file].length > 0,
    );
    const facts = { name, file, count: missing.length, hosts, revoked };
    return diagnose("revocations-missing", { ...facts, ...(hasOwn && { hasOwn }) });
  });
}

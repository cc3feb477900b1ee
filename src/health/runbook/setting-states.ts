/** Problems that are diagnosed from a member's settings. */
import { REFUSAL_EFFECTS, related } from "./relations.ts";
import { type Facts, list, warning } from "./row.ts";

const TRANSITION_PAGE = "docs/operating/tls.md#move-a-running-cluster";
const TRANSITION_RISK =
  "the cluster secret does not restrict access until the transition is finished";

export const SETTING_STATES = {
  /**
   * Clients can connect to the peer port, and so bypass authentication. See
   * [TLS](docs/operating/tls.md).
   */
  "peer-port-open": ({ cause }: Facts<{ cause: string }>) =>
    warning(
      `clients can use its peer port: ${cause}`,
      "whoever reaches that port can read and change all data and members without a role",
      "use https peer URLs and a --peer-trusted-ca-file whose CA signs only members, or " +
        "restrict a shared CA with --peer-cert-allowed-cn",
    ),
  /** An agent's peer port does not use TLS. See [TLS](docs/operating/tls.md). */
  "peer-port-plain": ({ url }: Facts<{ url: string }>) =>
    warning(
      `its peer port has no TLS (${url})`,
      "whoever reaches that port can join the fleet, and read and change all data",
      "run `holdfast pki init FILE` once, copy FILE to every host, and restart one host at a " +
        `time with \`--cluster-secret-file FILE --tls-transition\` (${TRANSITION_PAGE})`,
    ),
  /** The cluster secret file has become unreadable or invalid. */
  "secret-file-unusable": ({ failure }: Facts<{ failure: string }>) =>
    warning(
      failure,
      "it keeps using the file's last valid contents, misses revocations and " +
        "rotations, and cannot restart",
      "repair the file, which needs no restart, and check with `holdfast pki status`",
    ),
  /**
   * The key file of `--auth-token` has become unreadable or invalid. The member would fail to
   * restart.
   */
  "token-key-unusable": ({ failure }: Facts<{ failure: string }>) =>
    warning(
      failure,
      "it keeps using the key that it read at startup, and cannot restart",
      "put back the key of --auth-token, which needs no restart",
    ),
  /** A certificate, key, CA or CRL file has become unreadable or invalid. */
  "tls-files-unusable": ({ failure }: Facts<{ failure: string }>) =>
    warning(
      failure,
      "it keeps using the files' last valid contents, misses renewals and " +
        "revocations, and cannot restart",
      "repair the files, which needs no restart",
    ),
  /** A member's certificate has expired or will expire soon. See [TLS](docs/operating/tls.md). */
  "certificate-expiring": related(
    ({ isCutOff }) => (isCutOff ? { explains: REFUSAL_EFFECTS } : {}),
    ({ file, expiry, isCutOff }: Facts<{ file: string; expiry: string; isCutOff?: true }>) =>
      warning(
        `its certificate ${file} ${expiry}`,
        isCutOff
          ? "its peers refuse every new connection with it"
          : "after that time nobody can open a new connection to that port",
        "replace the certificate and its key, which needs no restart",
      ),
  ),
  /** The certificate of a connected client has expired or will expire soon. */
  "client-certificate-expiring": ({
    count,
    clients,
    expiry,
  }: Facts<{ count: number; clients: readonly string[]; expiry: string }>) => {
    const more = count > clients.length ? ` and ${count - clients.length} more` : "";
    const who = clients.length === 0 ? "" : `: ${clients.join(", ")}${more}`;
    return warning(
      count === 1
        ? `the certificate of a connected client ${expiry}${who}`
        : `${count} connected clients need new certificates, of which the first ${expiry}${who}`,
      "after that time the client cannot connect again",
      (clients.length === 0 ? "run `holdfast health` as root to see which; " : "") +
        "renew the certificate, with `holdfast pki client` or your own CA, and restart the client",
    );
  },
  /**
   * The cluster is moving to TLS from a cluster secret, and some hosts do not have the secret yet.
   * See [TLS](docs/operating/tls.md).
   */
  "tls-transition-hosts": related(
    { step: 1 },
    ({ old, hosts }: Facts<{ old: string; hosts: readonly string[] }>) =>
      warning(
        `it still accepts ${old}, and cannot reach ${list(hosts)} with the cluster secret`,
        TRANSITION_RISK,
        "restart those hosts one at a time with `--cluster-secret-file FILE --tls-transition`, " +
          "where FILE is a copy of this host's secret file",
      ),
  ),
  /**
   * The cluster is moving to TLS from a cluster secret, and some clients do not use the new
   * certificates yet. See [TLS](docs/operating/tls.md).
   */
  "tls-transition-clients": related(
    { step: 2 },
    (facts: Facts<{ old: string; clients: readonly string[] }>) =>
      warning(
        `it still accepts ${facts.old}, as used by clients at ${facts.clients.join(", ")}`,
        TRANSITION_RISK,
        "give each of them https endpoints and the files of `holdfast pki client NAME`; this " +
          `command counts as a client too (${TRANSITION_PAGE})`,
      ),
  ),
  /**
   * All hosts and clients have moved to TLS from the cluster secret, but a member still runs with
   * `--tls-transition`.
   */
  "tls-transition-done": related(
    { step: 3 },
    ({ name, ...facts }: Facts<{ old: string; changes: string }>) =>
      warning(
        `it still accepts ${facts.old}, although its peers and recent clients ` +
          "use the cluster secret",
        TRANSITION_RISK,
        `restart ${name} ${facts.changes}; restart one host at a time`,
      ),
  ),
};

/**
 * Findings from collecting the hosts' health reports: reports that are missing or hidden, URLs that
 * are wrong or unreachable, and standbys that could not run a member.
 */
import { ctlLine, isTlsUrl } from "#base";
import { flagsAt } from "./place.ts";
import { related, VOTER_EFFECTS } from "./relations.ts";
import { type Facts, list, unlessReadOnly, warning, withCommands } from "./row.ts";

const UNKNOWN = "its problems go unnoticed";

export const REPORT_STATES = {
  /** A host is running, but its health report cannot be fetched or parsed. */
  "report-missing": related(
    { kind: "absence" },
    ({ cause, isGrpcOnly }: Facts<{ cause: string; isGrpcOnly?: boolean | undefined }>) =>
      warning(
        `its health report is missing: ${cause}`,
        UNKNOWN,
        isGrpcOnly
          ? "if it runs etcd with " +
              "--listen-client-http-urls, it provides no report: watch its metrics, " +
              "or upgrade it; otherwise let HTTP/1.1 reach its client URL"
          : "run `holdfast health` where its client URL can be reached, and read its log",
      ),
  ),
  /** Some checks were skipped, because a host runs etcd, which provides no health report. */
  "partly-checked": ({ release }: Facts<{ release: string }>) =>
    warning(
      `it runs ${release}, which provides no health report, so its disk, memory, files and ` +
        "settings were not checked",
      UNKNOWN,
      "watch its metrics, or upgrade it (docs/operating/upgrade.md, or migration.md for etcd)",
    ),
  /**
   * A member or standby is running, but `holdfast health` cannot reach its client URL. This is
   * reported only if the URL is in `--endpoints`, or if other client URLs are reachable.
   */
  "endpoint-unreachable": ({ url, cause }: Facts<{ url: string; cause?: string | undefined }>) =>
    warning(
      `it runs, but its endpoint ${url} cannot be reached from here${cause ? ` (${cause})` : ""}`,
      "clients on this network cannot use it",
      // A TLS port refuses a client's certificate by closing the connection.
      isTlsUrl(url) && cause?.endsWith("EOF")
        ? "it may have refused your certificate as revoked or not valid by its clock: see the " +
            "reason of 'rejected connection' in its log; if there is none, check any proxy"
        : "check the firewall, and its --listen-client-urls and --advertise-client-urls",
    ),
  /**
   * An endpoint belongs to a member that was removed from the cluster while it was disconnected, or
   * accepts connections without answering, as a former etcd member does after a restart.
   */
  "endpoint-removed": related(
    { kind: "other-cluster", explains: ["absence"] },
    ({ url, isHung }: Facts<{ url: string; hosts: readonly string[]; isHung?: boolean }>) =>
      isHung === true
        ? warning(
            `${url} is no member's client URL, and accepts connections but does not answer, as ` +
              "a former etcd member without a leader does",
            "its clients hang",
            "stop what runs there, and take it out of the clients' endpoints",
          )
        : warning(
            `the member at ${url} was removed from the cluster, and still runs`,
            "its clients cannot write, and their serializable reads are stale",
            "check the network between its peer URL and the other members, or stop it and take " +
              "it out of the clients' endpoints",
          ),
  ),
  /** Some findings are not shown, because only the `root` role may read them. */
  "findings-hidden": ({ count }: Facts<{ count: number }>) =>
    warning(
      `${count === 1 ? "1 finding names" : `${count} findings name`} keys or ` +
        "users, and only root may read them",
      "a problem goes unnoticed",
      "run `holdfast health` as a user with the role root",
    ),
  /**
   * A standby would be unable to run a member: its disk is full, a path is not writable, a key file
   * is not readable, or it cannot reach any other host.
   */
  "standby-unfit": related(
    { explains: ["partition", "shortage"] },
    ({ cause }: Facts<{ cause: string }>) =>
      warning(
        `this standby could not run a member: ${cause}`,
        "the fleet does not use it when a voter fails",
        unlessReadOnly(cause, "fix that on its host; it is checked again every few seconds"),
      ),
  ),
  /** Several members advertise the same client URL. */
  "client-url-shared": (facts: Facts<{ url: string; members: readonly string[] }>) =>
    warning(
      `${list(facts.members)} advertise the same client URL, ${facts.url}`,
      "clients that follow the member list, and commands with --cluster, reach the wrong member",
      `give each its own address in --advertise-client-urls, one at a time${flagsAt(facts.place)}`,
    ),
  /** A member's `--initial-advertise-peer-urls` differs from its peer URLs in the member list. */
  "peer-url-differs": related(
    ({ isListWrong }) => (isListWrong ? { explains: ["partition", ...VOTER_EFFECTS] } : {}),
    (facts: Facts<{ id: string; advertised: string; listed: string; isListWrong: boolean }>) => {
      const update = ctlLine("member update", [facts.id], `--peer-urls=${facts.advertised}`);
      const row = warning(
        `it advertises the peer URLs ${facts.advertised}, but the member list has ${facts.listed}`,
        "the other members use the list, and a replacement would be started with the wrong URLs",
        facts.isListWrong
          ? `the others do not reach it at the listed URLs; run \`${update}\`, which needs a ` +
              "quorum; if a majority has moved, see docs/operating/recovery.md#quorum-loss"
          : `correct its --initial-advertise-peer-urls or, if it is moving, run \`${update}\``,
      );
      return facts.isListWrong ? withCommands(row, update) : row;
    },
  ),
};

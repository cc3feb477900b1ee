/**
 * Formats the shell commands that restart the recovered member and add the others back, using this
 * cluster's names and URLs. No I/O.
 */
import { isIP } from "node:net";
import type { MemberRecord } from "#apply";
import { printable, shellLine } from "#base";
import { isAt } from "#recovery";
import { withSuggestions } from "./unpublished.ts";
import { nameOf } from "./verdict.ts";

export interface RejoinFacts {
  readonly directory: string;
  readonly walDirectory: string | undefined;
  /** The recovered member, with its new ID. */
  readonly own: MemberRecord;
  /** All previous members, sorted by ID. The recovered one is recognized by its peer URLs. */
  readonly former: readonly MemberRecord[];
  /** The IDs of the previous members that were replicas. */
  readonly replicas: readonly bigint[];
}

/**
 * Instructions for TLS. They use environment variables instead of flags, because the promote step
 * runs `holdfast ctl` twice.
 */
const TLS_LINES = [
  "The cluster uses TLS. With a cluster secret, first run this in each shell, with your path:",
  "",
  "   export ETCD_CLUSTER_SECRET_FILE=FILE ETCDCTL_CLUSTER_SECRET_FILE=FILE",
  "",
  "With certificates, add their flags to each member's command, and export ETCDCTL_CACERT,",
  "ETCDCTL_CERT and ETCDCTL_KEY.",
  "",
];

const RETURNING_LINES = [
  "A former member that returns with its data normally rejoins by itself, unless it runs etcd",
  "(docs/operating/recovery.md#quorum-loss). Use the steps below for the other members.",
  "",
];

/** The next steps after recovering a fleet's host. The other hosts rejoin automatically. */
export function restartAgentText({ peerUrls }: MemberRecord): string {
  return (
    `Start an agent on this data. If it runs at ${peerUrls.join(",")},\n` +
    "the other hosts move their data aside and join it.\n" +
    "At another address, the data is treated as a copy of the cluster. A host at an old address\n" +
    "then joins only after you move that host's data directory aside.\n"
  );
}

export function rejoinText(facts: RejoinFacts): string {
  const { replicas } = facts;
  const own = withSuggestions(facts.own, facts.former);
  const former = facts.former.map((member) => withSuggestions(member, facts.former));
  const unpublished = facts.former.filter(({ clientUrls }) => clientUrls.length === 0);
  const wasReplica = former.some(
    (member) => isAt(member, own.peerUrls) && replicas.includes(member.id),
  );
  // After a recovery from a replica, former replicas rejoin as voters, and voters as replicas.
  const isReplica = ({ id }: MemberRecord): boolean => replicas.includes(id) !== wasReplica;
  const others = former
    .filter((member) => !isAt(member, own.peerUrls))
    .sort(
      (a, b) => Number(isReplica(a)) - Number(isReplica(b)) || (nameOf(a) < nameOf(b) ? -1 : 1),
    );
  const usesTls = [...own.peerUrls, ...own.clientUrls].some((url) => url.startsWith("https:"));
  const lines = [
    ...(usesTls ? TLS_LINES : []),
    ...unpublished.flatMap(({ peerUrls }) => [
      `The member at ${peerUrls.join(",")} never told the cluster its name and client URLs.`,
      "The commands below derive them from that address, so check them first.",
      "",
    ]),
    `1. Start the service ${wasReplica ? "without --replica" : "as usual"} (systemctl start ` +
      "holdfast), or by hand:",
    "",
    ...startLines(own, facts.directory, facts.walDirectory),
    "",
    "   Its addresses are unchanged. Clients reconnect; a watch from an old revision gets a",
    "   compaction error, and its client must read the keys again.",
    "",
    `2. ${checkText(own)}`,
    "",
  ];
  if (others.length > 0) lines.push(...RETURNING_LINES);
  let known = [own];
  for (const [position, other] of others.entries()) {
    known = [...known, other];
    lines.push(...joinLines(position + 3, own, { ...other, isLearner: isReplica(other) }, known));
  }
  return lines.join("\n");
}

function checkText(own: MemberRecord): string {
  return `Check that it is healthy:\n\n   ${ctl(own)} endpoint health`;
}

/** The instructions for adding `other` back, as a replica if `other.isLearner` is set. */
function joinLines(
  step: number,
  own: MemberRecord,
  other: MemberRecord,
  known: readonly MemberRecord[],
): string[] {
  const name = nameOf(other);
  // Look the member up by its peer URLs: it has no name until it has started.
  const lookup = shellLine(`$4==${JSON.stringify(other.peerUrls.join(","))}{print $1}`);
  const start = [
    `${step}. Add ${printable(name)}${other.isLearner ? " as a replica" : ""}. On any host:`,
    "",
    `   ${ctl(own)} member add ${shellLine(name)} --learner --peer-urls=${urls(other.peerUrls)}`,
    "",
    `   On the host of ${printable(name)}, with a new data directory (move any ` +
      "old one aside and keep it).",
    "   If it had a --wal-dir, move that aside too, and add the flag:",
    "",
    ...startLines(other, undefined, undefined, known),
    "",
  ];
  if (other.isLearner) return start;
  return [
    ...start,
    `   Promote it; this fails until it has caught up, so retry if needed:`,
    "",
    `   ${ctl(own)} member promote $(${ctl(own)} member list | awk -F', ' ${lookup})`,
    "",
  ];
}

/** The shell lines that start a member. `known` is its --initial-cluster if it is joining. */
function startLines(
  member: MemberRecord,
  directory: string | undefined,
  walDirectory?: string,
  known?: readonly MemberRecord[],
): string[] {
  const { peerUrls, clientUrls } = member;
  const name = nameOf(member);
  const flags = [
    `--name ${shellLine(name)} --data-dir ${shellLine(directory ?? `${name}.etcd`)}`,
    ...(walDirectory === undefined ? [] : [`--wal-dir ${shellLine(walDirectory)}`]),
  ];
  if (clientUrls.length > 0) {
    const listened = urls(clientUrls.map(toListen));
    flags.push(`--listen-client-urls ${listened} --advertise-client-urls ${urls(clientUrls)}`);
  }
  const listened = urls(peerUrls.map(toListen));
  flags.push(`--listen-peer-urls ${listened} --initial-advertise-peer-urls ${urls(peerUrls)}`);
  if (known !== undefined) {
    const cluster = known.flatMap((row) => row.peerUrls.map((url) => `${nameOf(row)}=${url}`));
    flags.push(
      `--initial-cluster ${shellLine(cluster.join(","))}`,
      "--initial-cluster-state existing",
    );
  }
  if (member.isLearner) flags.push("--replica");
  const lines = ["holdfast", ...flags].map((part, at) =>
    at === 0 ? `   ${part}` : `     ${part}`,
  );
  return lines.map((line, at) => (at === lines.length - 1 ? line : `${line} \\`));
}

/** A member cannot listen on a host name, so a URL with a name becomes 0.0.0.0. */
function toListen(url: string): string {
  const [, scheme, host = "", port] = /^(https?):\/\/([^:/]+):(\d+)$/.exec(url) ?? [];
  const isName = host !== "" && host !== "localhost" && isIP(host) === 0;
  return isName ? `${scheme}://0.0.0.0:${port}` : url;
}

function ctl(own: MemberRecord): string {
  return `holdfast ctl --endpoints=${urls(own.clientUrls)}`;
}

function urls(list: readonly string[]): string {
  return shellLine(list.join(","));
}

/**
 * Determines which hosts can reach each other, which network partitions exist, and how many voters
 * can fail given the broken links.
 */
import { diagnose, type Finding, type Place } from "#runbook";
import { groupOf, type Host, isSilent } from "./hosts.ts";

/** The most simultaneous failures to simulate when links are broken. Enough for seven voters. */
const FAILURES_MAX = 3;

/** Whether the first host is connected to `to`. Undefined if its report does not say. */
function reaches({ id, report }: Host, to: Host): boolean | undefined {
  if (id !== undefined && to.id !== undefined)
    return report?.member?.links.find((link) => link.id === to.id)?.isConnected;
  // An agent lists only the agents that it reaches.
  const lacksAgent = to.report?.member !== undefined && to.report.agent === undefined;
  return lacksAgent ? undefined : report?.agent?.reaches.includes(to.name);
}

/** The errors with which the members of `from` have failed to dial those of `to`. */
function dialErrors(from: readonly Host[], to: readonly Host[]): string[] {
  const links = from.flatMap(({ report }) => report?.member?.links ?? []);
  return links.flatMap(({ id, error }) => (error && to.some((one) => one.id === id) ? error : []));
}

/** Whether the host should accept connections, so that a missing one indicates a network fault. */
function isConnectable(host: Host, hosts: readonly Host[]): boolean {
  const { role, work, report, absence } = host;
  if (work !== undefined || role === "recovering" || role === "unstarted") return false;
  if (report !== undefined) return role === "standby" || report.member?.status !== undefined;
  return absence?.kind === "silent" && hosts.some((other) => reaches(other, host));
}

export class Reachability {
  readonly #hosts: readonly Host[];
  readonly #working = new Map<Host, Host[]>();
  readonly #broken = new Map<Host, Host[]>();

  constructor(hosts: readonly Host[]) {
    this.#hosts = hosts;
    const running = hosts.filter((host) => isConnectable(host, hosts));
    for (const a of running) {
      const [working, broken]: [Host[], Host[]] = [[], []];
      for (const b of running.filter((other) => other !== a)) {
        const ways = [reaches(a, b), reaches(b, a)].filter((way) => way !== undefined);
        // Two agents discover each other at different times, so a standby's link is considered
        // broken only if neither direction works.
        const areMembers = a.id !== undefined && b.id !== undefined;
        if (ways.length === 0) continue;
        if (!ways.includes(false)) working.push(b);
        else if (areMembers || !ways.includes(true)) broken.push(b);
      }
      this.#working.set(a, working);
      this.#broken.set(a, broken);
    }
  }

  /** The pairs of running hosts that have no working connection, by name. */
  get brokenLinks(): [string, string][] {
    return [...this.#broken].flatMap(([a, others]) =>
      others.filter((b) => a.name < b.name).map((b): [string, string] => [a.name, b.name]),
    );
  }

  /**
   * The most votes that any one of `voters` could collect over working links, including its own.
   */
  votesAmong(voters: readonly Host[]): number {
    const votesFor = (one: Host) => voters.filter((other) => !this.isCut(one, other)).length;
    return Math.max(0, ...voters.map(votesFor));
  }

  /**
   * How many of `voters` can fail, in the worst case, without losing the quorum. A negative result
   * is the number of votes missing for a quorum.
   */
  tolerance(voters: readonly Host[], quorum: number, limit = FAILURES_MAX): number {
    const surplus = this.votesAmong(voters) - quorum;
    const isWhole = voters.every((a) => voters.every((b) => !this.isCut(a, b)));
    if (surplus < 0 || isWhole) return surplus;
    if (limit === 0) return 0;
    const after = voters.map((_, at) => this.tolerance(voters.toSpliced(at, 1), quorum, limit - 1));
    return Math.max(0, 1 + Math.min(...after));
  }

  /**
   * Returns the partition findings: one for all hosts that are cut off from the main group, and one
   * for each pair of remaining groups of hosts that cannot reach each other.
   */
  partitions(place: Place | undefined): Finding[] {
    const main = this.#mainGroup();
    const apart = [...this.#broken.keys()].filter(
      (host) => !main.includes(host) && main.some((other) => this.isCut(host, other)),
    );
    const beyond = main.filter((host) => apart.some((other) => this.isCut(host, other)));
    const cuts = apart.length > 0 ? [{ these: apart, those: beyond }] : [];
    let rest = [...this.#broken.keys()].filter((host) => !apart.includes(host));
    const cutFrom = (host: Host): Host[] => rest.filter((other) => this.isCut(host, other));
    // Blame the host with the most broken links. On a tie, blame a leaderless or non-voting host.
    const weight = (host: Host): number =>
      2 * cutFrom(host).length + Number(host.role === "no leader" || !host.isVoter);
    for (;;) {
      const [worst] = rest.toSorted((a, b) => weight(b) - weight(a));
      const those = worst === undefined ? [] : cutFrom(worst);
      if (those.length === 0) break;
      const these = rest.filter((host) => those.every((other) => this.isCut(host, other)));
      cuts.push({ these, those });
      rest = rest.filter((host) => !these.includes(host));
    }
    return cuts.map(({ these, those }) => {
      const isInbound = these.every((a) => those.every((b) => reaches(a, b) && !reaches(b, a)));
      const errors = new Set([...dialErrors(these, those), ...dialErrors(those, these)]);
      return diagnose("partition", {
        ...(errors.size > 0 && { errors: [...errors].sort() }),
        ...{ name: "", place, ...groupOf(these, this.#hosts), from: groupOf(those, this.#hosts) },
        peer: those.length === 1 ? those[0]?.name : undefined,
        evidence: isInbound ? "inbound" : "links",
        affectsVoters: [these, those].every((side) => side.some(({ isVoter }) => isVoter)),
      });
    });
  }

  /** One finding for each zone that has several hosts, none of which responds. */
  silentZones(place: Place | undefined): Finding[] {
    const all = this.#hosts;
    return [...Map.groupBy(all, ({ zone }) => zone).values()].flatMap((these) => {
      const group = groupOf(these, all);
      if (group.zone === undefined || these.length < 2 || !these.every(isSilent)) return [];
      const from = groupOf(
        all.filter((host) => !isSilent(host)),
        all,
      );
      const affectsVoters = these.some(({ isVoter }) => isVoter);
      return diagnose("partition", {
        name: "",
        place,
        ...group,
        from,
        evidence: "silence",
        affectsVoters,
      });
    });
  }

  isCut(a: Host, b: Host): boolean {
    return this.#broken.get(a)?.includes(b) === true;
  }

  /** The connected group of hosts with the most voters. On a tie, the group with the leader. */
  #mainGroup(): Host[] {
    const groups = [...this.#working.keys()].map((first) => {
      const group = new Set([first]);
      for (const host of group) for (const next of this.#working.get(host) ?? []) group.add(next);
      return [...group];
    });
    const weight = (group: readonly Host[]): number =>
      2 * group.filter(({ isVoter }) => isVoter).length +
      Number(group.some(({ role }) => role === "leader"));
    return groups.sort((a, b) => weight(b) - weight(a))[0] ?? [];
  }
}

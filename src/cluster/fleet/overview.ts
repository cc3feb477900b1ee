/** A read-only view of the fleet's status and health, computed from one set of host reports. */
import type { AgentState } from "#assessment";
import type { KnownStandby } from "#exchange";
import { isLeader, isSameCluster, leaderAmong, withoutForks } from "#recovery";
import type { Finding } from "#runbook";
import { fleetFindings } from "./findings.ts";
import { agentStateOf, knownStandbys } from "./health-state.ts";
import type { Observer, ObserverInput } from "./observer.ts";
import { compactionFindings } from "./plan/compaction.ts";
import { plan } from "./plan/plan.ts";
import type { HostReport } from "./report.ts";
import { type FleetStatus, NO_LEADER, statusOf, statusWithoutMembers } from "./status.ts";
import { zoneFindings } from "./zone-findings.ts";

export class Overview {
  readonly hosts: ObserverInput["hosts"];
  /** The observer's input, without the hosts that have forked from this host. */
  readonly input: ObserverInput;
  readonly #observer: Observer;
  readonly #initialSize: number;

  constructor({ local, hosts }: ObserverInput, observer: Observer, initialSize: number) {
    const [self, ...others] = hosts;
    this.hosts = hosts;
    this.input = { local, hosts: [self, ...withoutForks(self, others)] };
    this.#observer = observer;
    this.#initialSize = initialSize;
  }

  /** The fleet's status as this host sees it. */
  status(): FleetStatus {
    const { local } = this.input;
    const view = this.#observer.view(this.input);
    if (view === undefined) return statusWithoutMembers(this.hosts[0], this.hosts);
    const next = view.leader === undefined ? NO_LEADER : plan(view, this.#initialSize);
    const lagOf = (host: HostReport) => (local?.leaderTerm ? this.#observer.lag(host) : undefined);
    return statusOf(view, next, this.hosts, lagOf);
  }

  /** The fleet's findings for `holdfast health`, which only the leader reports. */
  findings(conflicts: readonly string[]): Finding[] {
    const { hosts } = this;
    if (this.input.local?.leaderTerm === undefined) return [];
    const status = this.status();
    const view = this.#observer.view(this.input);
    return [
      ...fleetFindings(status, hosts, conflicts),
      ...zoneFindings(status, hosts),
      ...(view === undefined ? [] : compactionFindings(view)),
    ];
  }

  standbys(): KnownStandby[] {
    const view = this.#observer.view(this.input);
    return view === undefined ? [] : knownStandbys(view);
  }

  healthState(): AgentState {
    return agentStateOf(this.hosts, this.#observer.view(this.input));
  }

  /** The peer URLs of the other hosts that run a member of this cluster, the leader first. */
  memberUrls(): string[] {
    const [self, ...others] = this.hosts;
    const own = self.replacedBy ?? self.cluster;
    const rank = (host: HostReport) =>
      Number(isLeader(host)) + Number(Boolean(host.member?.leader));
    return others
      .filter(({ member, cluster }) => member !== undefined && isSameCluster(cluster, own))
      .sort((a, b) => rank(b) - rank(a))
      .flatMap(({ peerUrls }) => peerUrls.slice(0, 1));
  }

  /**
   * The peer URL of the leader's agent. Undefined if this host is the leader, or if no leader
   * responds.
   */
  leaderUrl(): string | undefined {
    const { hosts } = this.input;
    const [self] = hosts;
    const own = hosts.filter(({ cluster }) => isSameCluster(cluster, self.cluster));
    const known = own.find(
      ({ member }) => member !== undefined && member.id === self.member?.leader,
    );
    const leader = known ?? leaderAmong(own);
    return leader === self ? undefined : leader?.peerUrls[0];
  }
}

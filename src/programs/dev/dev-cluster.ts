/** The `holdfast dev` command, which runs a cluster of child processes on this machine. */
import { rmSync } from "node:fs";
import { createServer } from "node:net";
import { processIo } from "#cli";
import type { StatusResponse } from "#client";
import { ChildMember } from "./child-member.ts";
import { startDevConsole } from "./dev-console.ts";
import { KEYS_HELP, KeyReader, type KeyCommand, SITE_KEYS_HELP } from "./keys.ts";
import { StatusClient } from "./member-status.ts";
import { type DevOptions, readDevOptions } from "./options.ts";
import { keepPlan, makePlan, type DevPlan, PlanError, siteName } from "./plan.ts";
import { leaderOf, type ScreenRow, Screen } from "./screen.ts";
import { SiteNetwork } from "./site-network.ts";
import type { FleetStatus } from "#fleet";
import { holdingTimers } from "#host";
import { waitAtMost } from "#io";
import { askFleet, isSettled, newDecisions } from "./fleet-status.ts";

const POLL_PERIOD_MS = 500;
/** A hint is printed once if the cluster has no leader after this long. */
const READY_MS_MAX = 30_000;

/** Runs until Ctrl-C or SIGTERM. Resolves with the exit code. */
export async function runDev(parts: readonly string[]): Promise<number> {
  const options = await readDevOptions(parts, processIo());
  if (typeof options === "number") return options;
  let plan: DevPlan;
  try {
    plan = makePlan(options);
    const taken = await firstTakenPort(plan);
    if (taken !== undefined) {
      remove(plan);
      throw new PlanError(`port ${taken} is in use; choose another --base-port`);
    }
    keepPlan(plan);
  } catch (error) {
    if (!(error instanceof PlanError)) throw error;
    processIo().stderr(`holdfast dev: ${error.message}\n`);
    return 1;
  }
  return await new DevCluster(plan, options).run();
}

class DevCluster {
  readonly #plan: DevPlan;
  readonly #killLeaderEveryMs: number;
  readonly #sites: DevOptions["sites"];
  readonly #network: SiteNetwork;
  readonly #screen = new Screen(process.stdout, process.env);
  readonly #keys = new KeyReader();
  readonly #members: ChildMember[];
  readonly #clients = new Map<string, StatusClient>();
  readonly #statuses = new Map<string, StatusResponse | undefined>();
  readonly #stopped = Promise.withResolvers<number>();
  readonly #hasKeys = process.stdin.isTTY === true && process.stdout.isTTY === true;
  #fleet: FleetStatus | undefined;
  #killing: NodeJS.Timeout | undefined;
  #consoleUrl = "";
  #isReady = false;
  #isStopping = false;

  constructor(plan: DevPlan, { killLeaderEveryMs, sites }: DevOptions) {
    this.#plan = plan;
    this.#sites = sites;
    this.#network = new SiteNetwork(sites?.latencyMs ?? 0);
    this.#killLeaderEveryMs = killLeaderEveryMs;
    for (const { name, clientPort } of plan.members) {
      this.#clients.set(name, new StatusClient(clientPort));
    }
    this.#members = plan.members.map(
      (member) => new ChildMember(member, (child, how) => this.#onExit(child, how)),
    );
  }

  async run(): Promise<number> {
    // An error means that stdout was closed. Stop cleanly, so that the temporary data is removed.
    process.stdout.on("error", () => this.#stop(0));
    await this.#network.start(this.#plan.members);
    const webConsole = await startDevConsole(this.#plan);
    this.#consoleUrl = webConsole.url;
    const { directory, isTemporary, members } = this.#plan;
    const kept = isTemporary ? "removed on exit" : "kept";
    this.#screen.say(
      `starting ${members.length} ${this.#plan.isFleet ? "hosts" : "members"}; ` +
        `data and logs in ${directory} (${kept})`,
    );
    if (this.#sites !== undefined) {
      const { count, latencyMs } = this.#sites;
      this.#screen.say(`sites: ${count}, with round trips of ${latencyMs} ms between them`);
    }
    const stop = (): void => this.#stop(0);
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, stop);
    this.#readKeys();
    for (const member of this.#members) member.start();
    const polling = this.#poll();
    const code = await this.#stopped.promise;
    clearInterval(this.#killing);
    this.#releaseKeys();
    await polling;
    await webConsole.close();
    for (const client of this.#clients.values()) client.close();
    await Promise.all(this.#members.map((member) => member.stop()));
    await this.#network.close();
    remove(this.#plan);
    this.#screen.say("stopped");
    return code;
  }

  #stop(code: number): void {
    if (this.#isStopping) return;
    this.#isStopping = true;
    this.#screen.say("stopping");
    this.#stopped.resolve(code);
  }

  async #poll(): Promise<void> {
    const giveUpAtMs = performance.now() + READY_MS_MAX;
    let hasWarnedSlow = false;
    while (!this.#isStopping) {
      await Promise.all(
        this.#members.map(async (member) => {
          const isUp = member.state === "running";
          const status = isUp ? await this.#clients.get(member.name)?.ask() : undefined;
          this.#statuses.set(member.name, status);
        }),
      );
      if (this.#plan.isFleet) await this.#pollFleet();
      if (this.#isStopping) return;
      const rows = this.#rows();
      const isBuilt = !this.#plan.isFleet || isSettled(this.#fleet);
      const areAllUp =
        isBuilt &&
        rows.every(
          ({ status, isStandby }) => isStandby || (status !== undefined && status.leader !== 0n),
        );
      if (!this.#isReady && areAllUp) this.#announceReady();
      if (!this.#isReady && !hasWarnedSlow && performance.now() > giveUpAtMs) {
        hasWarnedSlow = true;
        this.#screen.say(`no leader yet; see the logs in ${this.#plan.directory}`);
      }
      this.#screen.show(rows, this.#footer());
      await waitAtMost(holdingTimers, POLL_PERIOD_MS, this.#stopped.promise);
    }
  }

  async #pollFleet(): Promise<void> {
    const running = this.#members.filter(({ state }) => state === "running");
    const fleet = await askFleet(running.map(({ plan }) => plan.clientPort));
    if (fleet === undefined) return;
    for (const text of newDecisions(this.#fleet, fleet)) this.#screen.say(`fleet: ${text}`);
    this.#fleet = fleet;
  }

  #rows(): ScreenRow[] {
    const hostOf = (name: string) => this.#fleet?.hosts.find((host) => host.name === name);
    return this.#members.map((member) => ({
      name: member.name,
      pid: member.pid,
      clientPort: member.plan.clientPort,
      site: this.#siteText(member.plan.site),
      state: member.state,
      isStandby: hostOf(member.name)?.role === "standby",
      lagSeconds: hostOf(member.name)?.lagSeconds,
      status: member.state === "running" ? this.#statuses.get(member.name) : undefined,
    }));
  }

  #siteText(site: number | undefined): string | undefined {
    if (site === undefined) return undefined;
    return siteName(site) + (this.#network.isCutOff(site) ? " cut" : "");
  }

  #footer(): string {
    if (!this.#hasKeys) return "Ctrl-C stops the cluster";
    const { pending } = this.#keys;
    if (pending === undefined) return this.#sites === undefined ? KEYS_HELP : SITE_KEYS_HELP;
    if (pending !== "cut") return `${pending} which member? 1-${this.#members.length}`;
    if (this.#sites === undefined) return "there are no sites to cut off; start with --sites";
    return `cut off or reconnect which site? 1-${this.#sites.count}`;
  }

  #announceReady(): void {
    this.#isReady = true;
    const pids = this.#members.map(({ name, pid }) => `${name} ${pid}`).join(", ");
    this.#screen.say(
      `ready; pids: ${pids}\n\n  export ETCDCTL_API=3 ETCDCTL_ENDPOINTS=${this.#plan.endpoints}\n` +
        "  holdfast ctl put greeting hello\n" +
        (this.#sites === undefined ? "" : "  holdfast health\n") +
        (this.#plan.isFleet ? "  holdfast ctl fleet status\n" : "") +
        `\n  console: ${this.#consoleUrl}\n`,
    );
    // Start killing leaders only now that the cluster is ready. On a slow machine, earlier kills
    // could keep the startup from ever finishing.
    if (this.#killLeaderEveryMs === 0) return;
    this.#killing = setInterval(() => this.#killLeader(), this.#killLeaderEveryMs);
  }

  #onExit(member: ChildMember, how: string): void {
    if (this.#isStopping) return;
    if (member.isEndWanted) {
      this.#screen.say(`${member.name} is down (${how})`);
      return;
    }
    this.#screen.say(`${member.name} exited unexpectedly (${how}): ${member.lastOutput}`);
    // An exit before the cluster was ever ready means bad flags or a bad data directory.
    if (!this.#isReady) this.#stop(1);
  }

  #killLeader(): void {
    const leader = leaderOf(this.#rows());
    const member = this.#members.find(({ name }) => name === leader?.name);
    if (member === undefined || this.#isStopping) return;
    this.#screen.say(`killing the leader, ${member.name}`);
    member.kill();
    if (this.#killLeaderEveryMs === 0) return;
    setTimeout(() => {
      if (!this.#isStopping) this.#start(member);
    }, this.#killLeaderEveryMs / 2);
  }

  #start(member: ChildMember): void {
    if (member.state === "frozen") return member.thaw();
    if (member.state === "running") return;
    member.start();
    this.#screen.say(`${member.name} restarted (pid ${member.pid})`);
  }

  #toggleSite(site: number): void {
    if (site > (this.#sites?.count ?? 0)) return;
    this.#network.toggle(site);
    const state = this.#network.isCutOff(site) ? `cut off; c${site} reconnects it` : "reconnected";
    this.#screen.say(`${siteName(site)} is ${state}`);
  }

  #execute(command: KeyCommand): void {
    if (command.kind === "stop") return this.#stop(0);
    if (command.kind === "killLeader") return this.#killLeader();
    if (command.kind === "cut") return this.#toggleSite(command.site);
    const member = this.#members[command.member - 1];
    if (member === undefined) return;
    if (command.verb === "kill") member.kill();
    else if (command.verb === "start") this.#start(member);
    else if (member.state === "frozen") member.thaw();
    else member.freeze();
  }

  #readKeys(): void {
    if (!this.#hasKeys) return;
    process.stdin.setRawMode(true);
    process.stdin.setEncoding("utf8");
    process.stdin.on("data", (keys: string) => {
      for (const key of keys) {
        const command = this.#keys.press(key);
        if (command !== undefined && !this.#isStopping) this.#execute(command);
      }
      if (!this.#isStopping) this.#screen.show(this.#rows(), this.#footer());
    });
  }

  #releaseKeys(): void {
    if (!this.#hasKeys) return;
    process.stdin.setRawMode(false);
    process.stdin.pause();
  }
}

function remove({ isTemporary, directory }: DevPlan): void {
  if (isTemporary) rmSync(directory, { recursive: true, force: true });
}

async function firstTakenPort(plan: DevPlan): Promise<number | undefined> {
  for (const { clientPort, peerPort, listenPeerPort } of plan.members) {
    for (const port of new Set([clientPort, peerPort, listenPeerPort])) {
      if (!(await isFree(port))) return port;
    }
  }
  return undefined;
}

function isFree(port: number): Promise<boolean> {
  const server = createServer();
  return new Promise((resolve) => {
    server.on("error", () => resolve(false));
    server.listen(port, "127.0.0.1", () => server.close(() => resolve(true)));
  });
}

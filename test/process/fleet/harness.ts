/** A fleet of real `holdfast agent` processes on loopback, and a client that keeps writing. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { rmSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import type { FleetStatus } from "#fleet";
import { type Client, connect } from "#client";
import {
  memberFlags,
  type TestCluster,
  type TestMember,
} from "../../support/harness/cluster-interface.ts";
import { freePort } from "../../support/harness/ports.ts";
import {
  cleanEnv,
  holdfastCommand,
  http,
  poll,
  PROBE_MS_MAX,
  Server,
  temporaryDirectory,
} from "../../support/harness/process.ts";

const WAIT_MS_MAX = 120_000;

export interface Launch {
  readonly flags?: readonly string[];
  /** A command to run instead of this checkout's `holdfast agent` with the fleet's flags. */
  readonly command?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

export class Host implements TestMember {
  readonly name: string;
  readonly directory: string;
  ports: { client: number; peer: number; metrics: number };
  server: Server | undefined;
  readonly #fleet: Fleet;

  constructor(fleet: Fleet, name: string, ports: Host["ports"]) {
    this.#fleet = fleet;
    this.name = name;
    this.ports = ports;
    this.directory = join(fleet.directory, name);
  }

  get clientUrl(): string {
    return `http://127.0.0.1:${this.ports.client}`;
  }

  get peerUrl(): string {
    return `${this.#fleet.peerScheme}://127.0.0.1:${this.ports.peer}`;
  }

  get isRunning(): boolean {
    return this.server?.hasExited === false;
  }

  launch({ flags = [], command, env }: Launch = {}): this {
    const { program: node, args } = holdfastCommand();
    const { members: hosts, flags: shared } = this.#fleet;
    // A new fleet waits for all listed hosts, so leave out those that are added later.
    const firstHosts = flags.includes("--bootstrap-expect=1") ? 0 : this.#fleet.firstHosts;
    const isListed = (host: Host): boolean =>
      hosts.indexOf(host) < firstHosts || host === this || host.server !== undefined;
    const joinUrls = hosts.flatMap((host) => (isListed(host) ? host.peerUrl : [])).join(",");
    const [program = "", ...words] = [
      ...(command ?? [
        node,
        ...args,
        "agent",
        `--host-id=id-${this.name}`,
        ...(flags.some((flag) => flag.startsWith("--join=")) ? [] : [`--join=${joinUrls}`]),
        ...shared,
      ]),
      ...memberFlags(this, this.directory),
      `--listen-metrics-urls=http://127.0.0.1:${this.ports.metrics}`,
      ...flags,
    ];
    const child = spawn(program, words, { env: { ...cleanEnv(), ...env } });
    this.server = new Server(
      "holdfast",
      child,
      { path: this.directory, isOurs: false },
      this.ports,
    );
    return this;
  }

  /** A standby is never ready. */
  ready(): Promise<void> {
    const isReady = async () => (await this.page("/readyz")).status === 200;
    return poll(`${this.name} is ready`, isReady, WAIT_MS_MAX);
  }

  async stop(): Promise<void> {
    await this.server?.stop();
  }

  async kill(): Promise<void> {
    await this.server?.kill();
  }

  async destroy(): Promise<void> {
    await this.kill();
    rmSync(this.directory, { recursive: true, force: true });
  }

  /** Fetches a page from the metrics port. The HTTP status is 0 if the host does not respond. */
  page(path: string): Promise<{ status: number; body: string }> {
    const url = `http://127.0.0.1:${this.ports.metrics}${path}`;
    return http(url, "GET", undefined, PROBE_MS_MAX).catch((error: unknown) => ({
      status: 0,
      body: String(error),
    }));
  }

  async status(): Promise<FleetStatus | undefined> {
    const { status, body } = await this.page("/fleet/status");
    return status === 200 ? (JSON.parse(body) as FleetStatus) : undefined;
  }
}

export class Fleet implements TestCluster<Host> {
  readonly directory = temporaryDirectory("fleet");
  /** All hosts, including the standbys. */
  readonly members: Host[] = [];
  readonly flags: readonly string[];
  /** How many hosts are in --join even before they have been launched. */
  firstHosts = Number.POSITIVE_INFINITY;
  peerScheme = "http";

  private constructor(flags: readonly string[]) {
    this.flags = flags;
  }

  /** Hosts h1, h2, ..., not yet started. `flags` go to all of them. */
  static async create(t: TestContext, count: number, flags: readonly string[]): Promise<Fleet> {
    const fleet = new Fleet(["--election-timeout=600", "--heartbeat-interval=100", ...flags]);
    for (let at = 1; at <= count; at += 1) {
      const ports = { client: await freePort(), peer: await freePort(), metrics: await freePort() };
      fleet.members.push(new Host(fleet, `h${at}`, ports));
    }
    t.after(() => Promise.all(fleet.members.map((host) => host.kill())));
    return fleet;
  }

  host(name: string | number | undefined): Host {
    const wanted = typeof name === "number" ? `h${name}` : name;
    return this.members.find((host) => host.name === wanted) ?? assert.fail(`no host ${name}`);
  }

  async leader(): Promise<Host> {
    const isLed = ({ leader }: FleetStatus) => leader !== undefined && this.host(leader).isRunning;
    return this.host((await this.until("a leader", isLed)).leader);
  }

  get endpoints(): string {
    return `--endpoints=${this.members.map(({ clientUrl }) => clientUrl).join(",")}`;
  }

  client(): Client {
    return connect({
      endpoints: this.members.map(({ clientUrl }) => clientUrl),
      timeoutMs: 30_000,
    });
  }

  /** Waits until some host reports a status for which `isReached` holds. */
  async until(what: string, isReached: (status: FleetStatus) => boolean): Promise<FleetStatus> {
    let last: FleetStatus | undefined;
    let turn = 0;
    const look = async (): Promise<boolean> => {
      await delay(50);
      const up = this.members.filter(({ isRunning }) => isRunning);
      turn += 1;
      const status = await up[turn % up.length]?.status();
      last = status ?? last;
      return status !== undefined && isReached(status);
    };
    await poll(what, look, WAIT_MS_MAX).catch((error: unknown) => {
      const logs = this.members.map(({ name, server }) => `--- ${name}\n${server?.tail(12) ?? ""}`);
      throw new Error(`${String(error)}\n${JSON.stringify(last)}\n${logs.join("\n")}`);
    });
    return last as FleetStatus;
  }

  /** Waits for exactly this many voters, all healthy and all on running hosts. */
  settled(voters: number, standbys = 0): Promise<FleetStatus> {
    return this.until(`${voters} voters and ${standbys} standbys`, (status) => {
      const members = status.hosts.filter(({ memberId }) => memberId !== undefined);
      return (
        status.leader !== undefined &&
        (status.plan.state === "converged" || status.plan.rule === "no-standby") &&
        [status.voters, status.healthyVoters, members.length].every((count) => count === voters) &&
        status.standbys === standbys &&
        members.every(({ name }) => this.host(name).isRunning)
      );
    });
  }
}

export function withRole({ hosts }: FleetStatus, ...roles: string[]): string[] {
  return hosts.filter(({ role }) => roles.includes(role)).map(({ name }) => name);
}

/** Puts new keys at a fixed rate, and retries each until it is acknowledged. */
export class Load {
  /** The longest time in which no write was acknowledged. */
  longestGapMs = 0;
  /** The longest time that one write took, with its retries. */
  slowestMs = 0;
  retries = 0;
  readonly #client: Client;
  readonly #prefix: string;
  readonly #pending = new Set<Promise<void>>();
  readonly #failures: string[] = [];
  readonly #timer: NodeJS.Timeout;
  #sent = 0;
  #lastAckMs: number | undefined;

  constructor(t: TestContext, fleet: Pick<Fleet, "client">, prefix: string, perSecond = 50) {
    this.#client = fleet.client();
    this.#prefix = `${prefix}/`;
    const startMs = performance.now();
    this.#timer = setInterval(() => {
      while (this.#sent < ((performance.now() - startMs) * perSecond) / 1000) {
        const write = this.#put(`${this.#prefix}${this.#sent}`).finally(() =>
          this.#pending.delete(write),
        );
        this.#pending.add(write);
        this.#sent += 1;
      }
    }, 5);
    t.after(() => {
      clearInterval(this.#timer);
      this.#client.close();
    });
  }

  async #put(key: string): Promise<void> {
    const startMs = performance.now();
    for (;;) {
      try {
        await this.#client.kv.put(key, key, { timeoutMs: 3_000 });
        break;
      } catch (error) {
        if (performance.now() - startMs > 60_000)
          return void this.#failures.push(`${key}: ${error}`);
        this.retries += 1;
        await delay(20);
      }
    }
    const nowMs = performance.now();
    this.slowestMs = Math.max(this.slowestMs, nowMs - startMs);
    this.longestGapMs = Math.max(this.longestGapMs, nowMs - (this.#lastAckMs ?? nowMs));
    this.#lastAckMs = nowMs;
  }

  /** Stops, and asserts that every write succeeded and is there. Returns the figures as text. */
  async verify(): Promise<string> {
    clearInterval(this.#timer);
    await Promise.all(this.#pending);
    assert.deepEqual(this.#failures, []);
    const { count } = await this.#client.kv.get(this.#prefix, { prefix: true, countOnly: true });
    assert.ok(this.#sent > 0);
    assert.equal(count, this.#sent);
    const times = `longest gap ${this.longestGapMs.toFixed(0)} ms, slowest ${this.slowestMs.toFixed(0)} ms`;
    return `${this.#sent} writes, ${this.retries} retries, ${times}`;
  }
}

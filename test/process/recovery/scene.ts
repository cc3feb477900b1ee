/** Three hosts with separate WAL directories, as a fleet or as members without agents. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { globSync, renameSync, rmSync } from "node:fs";
import { test, type TestContext } from "node:test";
import { type Client, connect } from "#client";
import { ctl } from "../../support/harness/ctl.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { Operator } from "../../support/harness/operator.ts";
import { holdfastCommand, poll } from "../../support/harness/process.ts";
import { Fleet, type Host } from "../fleet/harness.ts";
import { asVolumeSnapshot } from "../../support/harness/sparse-files.ts";

const MODES = ["agents", "no agents"] as const;
type Mode = (typeof MODES)[number];
const WAIT_MS = 60_000;
const TIMING = ["--election-timeout=1000"];

/** Defines the test for both modes. Those that `always` does not name run in the long suite. */
export function inBothModes(
  title: string,
  always: readonly Mode[],
  run: (scene: Scene, t: TestContext) => Promise<void>,
): void {
  for (const mode of MODES) {
    test(`${title} (${mode})`, { skip: !always.includes(mode) && SKIP_UNLESS_LONG }, async (t) => {
      const fleet = await Fleet.create(t, 3, ["--bootstrap-expect=3", "--size=3", ...TIMING]);
      const scene = new Scene(fleet, mode);
      try {
        scene.start(...scene.hosts);
        await scene.whole([]);
        await scene.put(scene.hosts[0], "/common");
        await scene.whole(["/common"]);
        await run(scene, t);
      } catch (error) {
        for (const { name, server } of scene.hosts) t.diagnostic(`${name}:\n${server?.tail(15)}`);
        throw error;
      }
    });
  }
}

export const walOf = ({ directory }: Host): string => `${directory}-wal`;
const volumesOf = (host: Host): string[] => [host.directory, walOf(host)];

export class Scene {
  readonly hosts: readonly Host[];
  readonly mode: Mode;

  constructor({ members: hosts }: Fleet, mode: Mode) {
    this.hosts = hosts;
    this.mode = mode;
  }

  start(...hosts: Host[]): void {
    for (const host of hosts) this.startWith(host, []);
  }

  startWith(host: Host, flags: readonly string[]): void {
    const { program, args } = holdfastCommand();
    const cluster = `--initial-cluster=${listOf(this.hosts)}`;
    const command = this.mode === "agents" ? undefined : [program, ...args, cluster, ...TIMING];
    host.launch({ command, flags: [`--wal-dir=${walOf(host)}`, ...flags] });
  }

  async kill(...hosts: Host[]): Promise<void> {
    await Promise.all(hosts.map((host) => host.kill()));
  }

  wipe(...hosts: Host[]): void {
    for (const path of hosts.flatMap(volumesOf)) rmSync(path, { recursive: true, force: true });
  }

  /** Restarts the hosts. Returns a function that puts back their disks from that moment. */
  async image(...hosts: Host[]): Promise<() => void> {
    // Images of different moments would show the rollback to each other.
    await this.kill(...hosts);
    const paths = hosts.flatMap(volumesOf);
    for (const path of paths) execFileSync("cp", ["-a", "--sparse=always", path, `${path}.image`]);
    for (const { directory } of hosts) asVolumeSnapshot(`${directory}.image`);
    this.start(...hosts);
    await Promise.all(hosts.map((host) => this.keysOn(host)));
    return () => {
      this.wipe(...hosts);
      for (const path of paths) renameSync(`${path}.image`, path);
    };
  }

  /** Runs the stopped host with empty volumes until it serves, and then puts its own back. */
  async bootWithoutVolumes(host: Host): Promise<void> {
    for (const path of volumesOf(host)) renameSync(path, `${path}.unmounted`);
    this.start(host);
    await this.keysOn(host);
    await this.kill(host);
    this.wipe(host);
    for (const path of volumesOf(host)) renameSync(`${path}.unmounted`, path);
  }

  async snapshot(host: Host): Promise<string> {
    const path = `${host.directory}.snapshot`;
    await this.operator(host).ctl(`snapshot save ${path}`);
    return path;
  }

  /** If `members` is empty, the restore keeps its default name and peer URL. */
  restore(host: Host, file: string, members: readonly Host[], flags: string[] = []): void {
    const { program, args } = holdfastCommand();
    const words = ["utl", "snapshot", "restore", file, `--data-dir=${host.directory}`];
    words.push(`--wal-dir=${walOf(host)}`, ...flags);
    if (members.length > 0) {
      words.push(`--name=${host.name}`, `--initial-advertise-peer-urls=${host.peerUrl}`);
      words.push(`--initial-cluster=${listOf(members)}`);
    }
    execFileSync(program, [...args, ...words], { stdio: "pipe" });
  }

  recoverStopped(host: Host): Promise<void> {
    const directories = `${host.directory} --wal-dir ${walOf(host)}`;
    return this.operator().run(`holdfast disaster recover ${directories} --yes`);
  }

  client({ clientUrl: url }: Host, timeoutMs = WAIT_MS): Client {
    return connect({ endpoints: [url], timeoutMs });
  }

  operator(...hosts: Host[]): Operator {
    return new Operator(hosts.map(({ clientUrl: url }) => ({ address: url })));
  }

  ready(host: Host): Promise<void> {
    const isReady = async () => (await host.page("/readyz?exclude=incarnation")).status === 200;
    return poll(`${host.name} is ready`, isReady, WAIT_MS);
  }

  async put(host: Host, key: string): Promise<void> {
    await this.ready(host);
    using client = this.client(host);
    await client.kv.put(key, "v");
  }

  async keysOn(host: Host): Promise<string[]> {
    await this.ready(host);
    using client = this.client(host);
    return (await client.kv.get("/", { prefix: true })).kvs.map(({ key }) => String(key));
  }

  async assertRefuses(host: Host): Promise<void> {
    using client = this.client(host, 1_000);
    await assert.rejects(client.kv.put("/refused", "v"));
    for (const page of ["/readyz", "/health"]) {
      const { status, body } = await host.page(page);
      assert.equal(status, 503);
      assert.doesNotMatch(body, /corrupt cluster/);
    }
  }

  /** Waits until all hosts are voters of one cluster, which must have exactly these keys. */
  async whole(keys: readonly string[]): Promise<void> {
    const membersOn = async (host: Host): Promise<string> =>
      (await host.page("/readyz")).status === 200
        ? (await ctl([`--endpoints=${host.clientUrl}`, "member", "list"])).stdout
        : "";
    const isWhole = async (): Promise<boolean> => {
      const lists = await Promise.all(this.hosts.map(membersOn));
      return new Set(lists).size === 1 && lists[0].match(/, started, .*false$/gm)?.length === 3;
    };
    await poll("three voters of one cluster", isWhole, WAIT_MS);
    for (const host of this.hosts) assert.deepEqual(await this.keysOn(host), keys);
  }

  /** The hosts that have moved data aside. */
  aside(): string[] {
    return this.hosts
      .filter((host) => globSync(`${walOf(host)}/*.{quarantine,damaged}-*`).length > 0)
      .map(({ name }) => name);
  }
}

function listOf(hosts: readonly Host[]): string {
  return hosts.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join();
}

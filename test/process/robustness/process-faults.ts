/** Faults on real processes, their network and their disks. A seed picks one after another. */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Prng } from "#base";
import type { ProcessCluster, ClusterMember } from "../../support/harness/cluster.ts";
import type { NamespaceNetwork } from "../../support/harness/network.ts";
import { METHODS } from "../../support/harness/client.ts";
import { atExit, poll, temporaryDirectory } from "../../support/harness/process.ts";
import { type Failpoint, FAILPOINTS, type Failpoints } from "./failpoints.ts";

export interface ProcessFault {
  readonly name: string;
  /** Why the fault cannot be injected here, or false. */
  readonly missing: (site: FaultSite) => string | false;
  readonly strike: (site: FaultSite) => Promise<void>;
}

export interface FaultSite {
  readonly cluster: ProcessCluster;
  /** Undefined if the cluster runs on loopback, where network faults cannot be injected. */
  readonly network: NamespaceNetwork | undefined;
  /** A small disk for member m1, which a fault can fill; undefined if it cannot be mounted. */
  readonly smallDisk: SmallDisk | undefined;
  /** Crash points patched into members; undefined unless they run from a copy of the sources. */
  readonly failpoints: Failpoints | undefined;
  readonly prng: Prng;
  readonly lengthMaxMs: number;
  readonly say: (line: string) => void;
  /** `hide` stops clients from using a member, and `reveal` lets them use it again. */
  readonly hide: (member: ClusterMember) => void;
  readonly reveal: (member: ClusterMember) => void;
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

function length({ prng, lengthMaxMs }: FaultSite): Promise<void> {
  return pause(200 + prng.below(lengthMaxMs));
}

async function victim({ cluster, prng }: FaultSite): Promise<ClusterMember> {
  if (prng.chance(0.5)) return prng.pick(cluster.members);
  return cluster.leader().catch(() => prng.pick(cluster.members));
}

const NEVER = (): false => false;

function network({ network: there }: FaultSite): string | false {
  return there === undefined ? "no network namespaces" : false;
}

/** Writes while a follower is down: more than the log retains, and than lie between snapshots. */
const ENTRIES_AWAY = 800;

/** Actions that make a member reach a failpoint, if traffic alone does not. */
const WAYS: Readonly<Record<NonNullable<Failpoint["way"]>, (site: FaultSite) => Promise<void>>> = {
  defragment: async (site) => {
    // The member may crash meanwhile, so the call is allowed to fail.
    await (await victim(site)).client.call(METHODS.defragment, {});
  },
  updateMember: async (site) => {
    const { client, peerUrl } = await victim(site);
    const status = await client.call(METHODS.status, {});
    if (!status.ok || status.value.header === undefined) return;
    const id = status.value.header.memberId;
    await client.call(METHODS.memberUpdate, { id, peerUrls: [peerUrl] });
  },
  /** Keeps a follower down until the log is compacted past it, so that it needs a snapshot. */
  stayAway: async ({ cluster, prng }) => {
    const leader = await cluster.leader();
    const member = prng.pick(cluster.members.filter((other) => other !== leader));
    await member.kill();
    const index = async () => Number((await leader.status())?.raftIndex ?? 0);
    const before = await index();
    await poll("entries", async () => (await index()) > before + ENTRIES_AWAY);
    // The member either becomes ready after the snapshot or crashes at the failpoint.
    await member
      .launch()
      .ready()
      .catch(() => undefined);
  },
};

/**
 * Returns whether a member crashed at `point` in time. All members are running again afterwards.
 */
export async function strikeAt(site: FaultSite, point: Failpoint): Promise<boolean> {
  const { cluster, failpoints, lengthMaxMs } = site;
  if (failpoints === undefined) throw new Error("the members run without failpoints");
  failpoints.arm(point);
  if (point.way !== undefined) await WAYS[point.way](site);
  const giveUpAt = performance.now() + lengthMaxMs;
  while (!failpoints.isMet(point) && performance.now() < giveUpAt) await pause(20);
  const isMet = failpoints.disarm(point);
  site.say(`  ${point.name}: ${isMet ? "a member ended there" : "nobody came there"}`);
  const { members } = cluster;
  if (isMet) await poll("the end of a member", () => members.some(({ isRunning }) => !isRunning));
  await length(site);
  const again = members.map((one) => (one.isRunning ? one.server.ready() : one.start()));
  await Promise.all(again);
  return isMet;
}

export const PROCESS_FAULTS: readonly ProcessFault[] = [
  {
    name: "kill",
    missing: NEVER,
    strike: async (site) => {
      const member = await victim(site);
      await member.kill();
      await length(site);
      await member.start();
    },
  },
  {
    name: "failpoint",
    missing: ({ failpoints }) => (failpoints === undefined ? "only in Holdfast's sources" : false),
    strike: async (site) => {
      await strikeAt(site, site.prng.pick(FAILPOINTS));
    },
  },
  {
    name: "killAll",
    missing: NEVER,
    strike: async ({ cluster }) => {
      await Promise.all(cluster.members.map((member) => member.kill()));
      await Promise.all(cluster.members.map((member) => member.start()));
    },
  },
  {
    name: "freeze",
    missing: NEVER,
    strike: async (site) => {
      const member = await victim(site);
      member.pause();
      await length(site);
      member.resume();
    },
  },
  {
    name: "rollingRestart",
    missing: NEVER,
    strike: async ({ cluster }) => {
      for (const member of cluster.members) {
        await member.stop();
        await member.start();
      }
    },
  },
  {
    name: "partition",
    missing: network,
    strike: async (site) => {
      const { peerHost } = (await victim(site)).place;
      site.network?.cut(peerHost);
      await length(site);
      site.network?.heal(peerHost);
    },
  },
  {
    /** A flapping link, which repeatedly drops the packets in flight. */
    name: "flap",
    missing: network,
    strike: async (site) => {
      const { peerHost } = (await victim(site)).place;
      for (let times = 3 + site.prng.below(8); times > 0; times -= 1) {
        site.network?.cut(peerHost);
        await pause(site.prng.below(150));
        site.network?.heal(peerHost);
        await pause(site.prng.below(300));
      }
    },
  },
  {
    /** Limits bandwidth so that a queue builds up: delays of up to 500 ms, and then packet loss. */
    name: "narrow",
    missing: network,
    strike: async (site) => {
      const { prefix } = (await victim(site)).place;
      const rate = `${64 + site.prng.below(200)}kbit`;
      shape(prefix, [
        "add",
        "dev",
        "peers",
        "root",
        "tbf",
        "rate",
        rate,
        "burst",
        "4kb",
        "latency",
        "500ms",
      ]);
      await length(site);
      shape(prefix, ["del", "dev", "peers", "root"]);
    },
  },
  {
    name: "diskFull",
    missing: ({ smallDisk }) => (smallDisk === undefined ? "no tmpfs can be mounted" : false),
    strike: async (site) => {
      const { cluster, smallDisk } = site;
      const member = cluster.members.find(({ name }) => name === "m1");
      if (member === undefined || smallDisk === undefined) return;
      smallDisk.fill();
      await length(site);
      smallDisk.free();
      // The member may or may not have exited because the disk was full.
      if (!member.isRunning) await member.start();
    },
  },
  {
    name: "replace",
    missing: ({ cluster }) => (cluster.members.length < 3 ? "too few members" : false),
    strike: async (site) => {
      const { cluster, prng } = site;
      const candidates = cluster.members.filter(({ name }) => name !== "m1");
      const lost = prng.pick(candidates);
      const id = await lost.id();
      site.hide(lost);
      await lost.kill();
      lost.wipe();
      await cluster.remove(lost, id);
      const member = await cluster.register(true);
      site.hide(member);
      await member.startLearner();
      await cluster.promote(member);
      site.reveal(member);
    },
  },
];

function shape(prefix: readonly string[], args: readonly string[]): void {
  const [program = "tc", ...rest] = [...prefix, "tc", "qdisc", ...args];
  const result = spawnSync(program, rest, { encoding: "utf8" });
  if (result.status !== 0) throw new Error(`tc ${args.join(" ")}: ${result.stderr}`);
}

const SMALL_DISK_MEGABYTES = 400;

/** A small tmpfs. Needs root. */
export class SmallDisk {
  readonly path: string;
  #isMounted = true;

  private constructor(path: string) {
    this.path = path;
  }

  /** Returns undefined if it cannot be mounted. */
  static make(): SmallDisk | undefined {
    const path = join(temporaryDirectory("small-disk"), "disk");
    mkdirSync(path);
    const options = `size=${SMALL_DISK_MEGABYTES}m`;
    const result = spawnSync("mount", ["-t", "tmpfs", "-o", options, "tmpfs", path]);
    if (result.status !== 0) return undefined;
    const disk = new SmallDisk(path);
    atExit(() => disk.remove());
    return disk;
  }

  /** Uses up all free space. */
  fill(): void {
    const { bavail, bsize } = statfsSync(this.path);
    try {
      writeFileSync(join(this.path, "filler"), Buffer.alloc(Number(bavail) * Number(bsize)));
    } catch (error) {
      // Another writer took some of the space first. The disk is full either way.
      if ((error as NodeJS.ErrnoException).code !== "ENOSPC") throw error;
    }
  }

  free(): void {
    const filler = join(this.path, "filler");
    if (existsSync(filler)) rmSync(filler);
  }

  remove(): void {
    if (!this.#isMounted) return;
    this.#isMounted = false;
    spawnSync("umount", ["--lazy", this.path]);
  }
}

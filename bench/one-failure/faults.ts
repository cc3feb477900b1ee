/** The ways in which members fail, and how many requests each may cost on Holdfast. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { poll, run } from "../../test/support/harness/process.ts";
import { startCrowd } from "./crowd.ts";
import type { Lab, LabMember } from "./lab.ts";

export interface Fault {
  /** Undefined if the result is only reported. */
  readonly failedMax: number | undefined;
  /** No other member can take over the watches, or this one is only slow and keeps them. */
  readonly delaysWatches?: true;
  /** Runs before the load starts. */
  readonly prepare?: (lab: Lab) => Promise<void>;
  /** `over` resolves when the fault has lasted long enough. */
  readonly cause: (victim: LabMember, lab: Lab, over: Promise<unknown>) => unknown;
}

const MARK = "hello-hello";
/** Short enough for a call to outlast the fault and an election. */
const BRIEF_MS = 2_800;

async function sh({ place: { prefix } }: LabMember, script: string): Promise<void> {
  const { code, stderr } = await run("env", [...prefix, "sh", "-ec", script]);
  assert.equal(code, 0, `${script}: ${stderr}`);
}

/** Drops the packets that match these nftables expressions. */
function drop(member: LabMember, rules: { input?: string; output?: string }): Promise<void> {
  const chains = Object.entries(rules).map(
    ([hook, rule]) => `chain ${hook} { type filter hook ${hook} priority 0; ${rule} drop; };`,
  );
  return sh(member, `nft 'table ip fault { ${chains.join(" ")} }'`);
}

/** Packets are dropped where they arrive, so that their sender sees no error. */
async function sever(victim: LabMember, peers: readonly LabMember[], match = ""): Promise<void> {
  const from = (all: readonly LabMember[]) => ({
    input: `ip saddr { ${all.map(({ place }) => place.peerHost).join()} } ${match}`,
  });
  const others = peers.filter((peer) => peer !== victim);
  await Promise.all([
    drop(victim, from(others)),
    ...others.map((one) => drop(one, from([victim]))),
  ]);
}

/** Refuses new connections to the member's client port, until `restoreLinks`. */
export function refuseClients(member: LabMember): Promise<void> {
  const rule = `iifname clients tcp dport ${member.place.clientPort} reject with tcp reset`;
  return sh(
    member,
    `nft 'table ip fault { chain input { type filter hook input priority 0; ${rule}; }; }'`,
  );
}

/** Removes the packet filters of all members. */
export async function restoreLinks(lab: Lab): Promise<void> {
  await Promise.all(lab.members.map((member) => sh(member, "nft flush ruleset")));
}

export const FAULTS: Readonly<Record<string, Fault>> = {
  none: { failedMax: 0, cause: () => undefined },
  stop: { failedMax: 0, cause: (victim) => victim.process.send("SIGTERM") },
  remove: {
    failedMax: 0,
    // A removal is refused until the members have been connected for 5 s.
    prepare: () => sleep(5_000),
    cause: async (victim, lab) =>
      await lab.ctl(lab.otherThan(victim), `member remove ${await lab.idOf(victim)}`),
  },
  kill: { failedMax: 3, cause: (victim) => victim.process.send("SIGKILL") },
  cut: { failedMax: 25, cause: (victim, lab) => sever(victim, lab.members) },
  link: { failedMax: 25, cause: async (victim, lab) => await sever(victim, [await lab.leader()]) },
  firewall: {
    failedMax: 25,
    cause: (victim) => drop(victim, { input: `tcp dport ${victim.place.peerPort}` }),
  },
  egress: {
    failedMax: 25,
    cause: (victim) => drop(victim, { output: `tcp dport ${victim.place.peerPort}` }),
  },
  loss: {
    failedMax: 25,
    cause: (victim, lab) => sever(victim, lab.members, "numgen random mod 100 < 20"),
  },
  // Heartbeats fit, and the load's puts do not.
  mtu: { failedMax: 25, cause: (victim, lab) => sever(victim, lab.members, "meta length > 450") },
  // Each large value takes 4 s to arrive.
  narrow: {
    failedMax: 25,
    delaysWatches: true,
    async cause(victim, lab) {
      const leader = await lab.leader();
      victim.network.throttle(victim.place.peerHost, "2mbit");
      for (let count = 0; count < 4; count += 1) {
        await lab.ctl(leader, `put large${count}`, randomBytes(750_000).toString("base64"));
        await sleep(500);
      }
    },
  },
  freeze: {
    failedMax: 25,
    cause: (victim, _, over) => victim.disk.whileFrozen(async () => void (await over)),
  },
  stutter: { failedMax: 25, cause: (victim) => victim.disk.stall(20, 800, 200) },
  hiccup: { failedMax: 3, cause: (victim) => victim.disk.stall(1, 3_000, 0) },
  corrupt: {
    failedMax: 3,
    // The repair of 100 MB takes seconds.
    async prepare(lab) {
      const leader = await lab.leader();
      await lab.ctl(leader, `put greeting ${MARK}`);
      for (let count = 0; count < 100; count += 1) {
        await lab.ctl(leader, `put large${count}`, randomBytes(750_000).toString("base64"));
      }
      await sleep(6_000);
    },
    async cause(victim, lab) {
      await sh(
        victim,
        `for file in $(grep -rl ${MARK} ${victim.disk.path}/data --exclude-dir wal); do
          for at in $(grep -abo ${MARK} $file | cut -d: -f1); do
            printf j | dd of=$file bs=1 seek=$at conv=notrunc status=none
          done
        done`,
      );
      // This fails on Holdfast, which finds the damage. etcd does not notice it.
      await lab.tryCtl(victim, "endpoint hashkv");
      if (lab.kind === "etcd") return;
      await poll("the repair begins", () => victim.process.stderr.includes("quarantin"));
    },
  },
  blackout: {
    failedMax: 25,
    delaysWatches: true,
    async cause(_, lab) {
      const input = `ip saddr { ${lab.members.map(({ place }) => place.peerHost).join()} }`;
      await Promise.all(lab.members.map((member) => drop(member, { input })));
      await sleep(BRIEF_MS);
      await restoreLinks(lab);
    },
  },
  stall: {
    failedMax: 3,
    delaysWatches: true,
    cause: (_, lab) => Promise.all(lab.members.map(({ disk }) => disk.stall(1, BRIEF_MS, 0))),
  },
  two: {
    failedMax: 25,
    delaysWatches: true,
    async cause(victim, lab) {
      await Promise.all([
        sever(victim, lab.members),
        lab.otherThan(victim).disk.stall(1, BRIEF_MS, 0),
      ]);
      await restoreLinks(lab);
    },
  },
  crowd: {
    failedMax: 25,
    delaysWatches: true,
    async cause(victim, lab) {
      const leader = await lab.leader();
      const check = await startCrowd(lab, victim);
      victim.network.throttle(victim.place.peerHost, "5mbit");
      await sever(victim, [leader]);
      await sleep(BRIEF_MS);
      await restoreLinks(lab);
      await check();
    },
  },
  // No server can end the calls that a client has sent to a dead host.
  silent: {
    failedMax: undefined,
    async cause(victim) {
      victim.process.send("SIGSTOP");
      await drop(victim, { input: "", output: "" });
    },
  },
};

/** The procedures for two sites: the switchover, and the recovery from the loss of a site. */
import { readFileSync } from "node:fs";
import type { Prng } from "#base";
import type { Mishap } from "./checks.ts";
import { CUT_OFF } from "./drift.ts";
import { DEAD_AFTER_SECONDS, has, type Setup } from "./features.ts";
import { command } from "./manual.ts";
import { joinAsReplica, promote, removeMember, setReplicas, voterZones } from "./procedures.ts";
import { rebuild, recoverByAgent, recoverStopped, takeBack } from "./restores.ts";
import { Violation, WAIT_MS_MAX } from "./shell.ts";
import type { Site } from "./site.ts";
import type { Steps } from "./step.ts";

/** The steps of a fleet's switchover, with the words of their decisions in the leader's log. */
const DECISIONS: Readonly<Record<string, string>> = {
  begin: "set the voter zones",
  promote: "promote h",
  transfer: "transfer the leadership",
  remove: "remove h",
  add: "add h",
};
const LAST_DECISION = `grep -ho '"ts":.*"decision".*' h*/log | sort | tail -n1`;
const ONCE = ["begin", "transfer"];
const BY_HAND = ["promote", "remove", "add", "restart"] as const;

const ascending = (hosts: number[]): number[] => hosts.sort((a, b) => a - b);

/** Gives the second site as many hosts as the first. */
const prepare = (site: Site) => setReplicas(site, site.members + site.standbys.length);

/** Which of the new site's hosts is a standby shows in the next check. */
async function swapRoles(site: Site): Promise<void> {
  const { members, replicas, zones } = site;
  site.replicas = ascending([...site.hosts, ...site.standbys]);
  [site.hosts, site.standbys] = [replicas.slice(0, members), replicas.slice(members)];
  site.zones = { voters: zones.replicas, replicas: zones.voters };
  await site.setEndpoints();
}

/** Follows the switchover to its end, and then changes the hosts' settings as the page asks. */
async function switchFleet(site: Site): Promise<void> {
  await site.resumable(voterZones(site.zones.replicas), 4 * site.members);
  await swapRoles(site);
  for (const host of site.machines) await site.configure(host);
}

/** Starts the switchover, and runs `then` as soon as a leader has logged this step so often. */
async function beginUntil(site: Site, step: string, count: number, then: string): Promise<string> {
  const logs = site.machines.map((host) => `h${host}/log`).join(" ");
  const follow = `timeout ${WAIT_MS_MAX / 1_000} tail -qfn0 ${logs}`;
  const isLogged = `[ $(grep -cm${count} '"decision":"${DECISIONS[step]}') = ${count} ]`;
  const begin = `${voterZones(site.zones.replicas)} --no-wait`;
  return await site.sh(
    `(sleep 1; ${begin} >/dev/null) & ${follow} | { ${isLogged} && ${then}; } && wait $!`,
  );
}

/** The page's steps without agents, by the names that `stepsOf` gives them. */
function stepsByHand(site: Site): Map<string, () => Promise<unknown>> {
  const old = [...site.hosts];
  const steps = site.replicas.flatMap((host, at) => {
    let leaving = 0;
    const actions = {
      async promote() {
        site.replicas = site.replicas.filter((each) => each !== host);
        site.hosts = ascending([...site.hosts, host]);
        await promote(site, host);
      },
      async remove() {
        const { leader } = await site.health();
        const left = old.filter((each) => site.hosts.includes(each));
        leaving = left.find((each) => leader !== `h${each}`) ?? left[0]!;
        await removeMember(site, leaving, host);
      },
      async add() {
        site.replicas = ascending([...site.replicas, leaving]);
        await joinAsReplica(site, leaving);
      },
      restart: () => site.restart(host),
    };
    return BY_HAND.map((name) => [`${name}/${at + 1}`, actions[name]] as const);
  });
  return new Map(steps);
}

/** As in `fleet/promote/2/of-3`, for the second promotion in a fleet of three. */
function stepsOf(setup: Setup): string[] {
  const [kind, names] = has(setup, "fleet")
    ? ["fleet", Object.keys(DECISIONS)]
    : ["by-hand", BY_HAND];
  return names.flatMap((name) =>
    Array.from(
      { length: ONCE.includes(name) ? 1 : setup.members },
      (_, at) => `${kind}/${name}/${at + 1}/of-${setup.members}`,
    ),
  );
}

async function cutSwitchover(site: Site, variant: string, random: Prng): Promise<Mishap> {
  const [, step = "", count] = variant.split("/");
  const split = site.splitting(site.replicas);
  let finish = () => switchFleet(site);
  if (has(site, "fleet")) {
    // The hosts are frozen, because the next step takes less time than the cut.
    const pids = site.machines.map((host) => readFileSync(`h${host}/pid`, "utf8").trim()).join(" ");
    const cut = `kill -STOP ${pids} && ${split} && ${LAST_DECISION} && kill -CONT ${pids}`;
    site.note(`cut after ${await beginUntil(site, step, Number(count), cut)}`);
  } else {
    const steps = stepsByHand(site);
    const rest = [...steps.values()];
    const first = rest.splice(0, [...steps.keys()].indexOf(`${step}/${count}`) + 1);
    for (const take of first) await take();
    await site.sh(split);
    finish = async () => {
      for (const host of site.servers) await site.ready(host);
      for (const take of rest) await take();
    };
  }
  return {
    codes: ["replica-lagging", "replica-unreachable", "never-started", ...CUT_OFF],
    // By hand, a promoted host has --replica until a later step restarts it.
    also: has(site, "fleet") ? [] : ["replica-votes"],
    // A fleet must also bear that each site takes the other's hosts for dead.
    seconds: has(site, "fleet") && random.chance(0.5) ? DEAD_AFTER_SECONDS + 10 : 10,
    byHand: () => site.sh("host split").then(finish),
  };
}

/** The voters' site dies or is cut off. No write that a replica has served may be lost. */
async function loseSite(site: Site, variant: string, random: Prng): Promise<Mishap | void> {
  const isDead = variant !== "cut-off";
  const lost = [...site.standbys, ...site.hosts];
  if (variant === "rolled-back") {
    await site.sh("rm -rf old*", `host copy h${site.hosts[0]} old`);
    await site.sleep(4);
  }
  const safeWrites = Math.max(0, site.application.writes - 1);
  await site.sh(`${site.endpoints([random.pick(site.replicas)])} holdfast ctl get /probe`);
  await site.sh(...(isDead ? lost.map((host) => `host kill h${host}`) : [site.splitting(lost)]));
  await site.application.pause();
  site.application.mayHaveLost(safeWrites);
  // The checks fail if this write is in the recovered cluster.
  if (!isDead) await site.sh("holdfast ctl put /load/old-site lost");
  const returns = { dead: lost.map((h) => `host start h${h}`), "cut-off": ["host split"] };
  const comeBack = () => site.sh(...(returns[variant as keyof typeof returns] ?? []));
  if (variant === "wiped") await returnEmpty(site, lost);
  if (variant === "rolled-back") await returnRolledBack(site, site.hosts[0]!);
  await swapRoles(site);
  // The application must keep away from the old site until that has joined.
  const old = site.replicas.splice(0);
  if (has(site, "fleet")) {
    await recoverFleet(site);
    // A replica that has not joined yet would follow the old site again, and accept its writes.
    if (!isDead) for (const host of site.hosts) await site.ready(host);
    // If a shared backup location had the first write, the operator has agreed to discard it.
    if (!isDead) await site.sh(`${site.endpoints(old)} holdfast ctl put /load/old-site lost`);
    await site.reconnectApplication();
    await comeBack();
    // The old site has responded, so it is still among the voter zones.
    if (variant === "rolled-back") await site.sh(voterZones(site.zones.voters));
    // The old site has acknowledged a write since the recovery, and must not discard it unasked.
    if (!isDead) await site.until("holdfast health | grep -q 'has two timelines'");
    await takeBack(site, site.hosts[0]!, old);
    for (const host of old)
      await site.until(`holdfast ctl member list | grep -q 'started, h${host},'`);
    site.replicas = old;
    for (const host of site.machines) await site.configure(host);
    return;
  }
  const survivor = await recoverWithoutAgents(site);
  // The old site comes back as replicas.
  if (!isDead) await site.sh(...old.map((host) => `host stop h${host}`), "host split");
  site.replicas = old;
  for (const host of old) await site.configure(host);
  await site.sh(...old.map((host) => `host start h${host}`));
  await takeBack(site, survivor, old);
  await site.setEndpoints();
}

/** The voters come back without data, and must not forget the replicas while those restart. */
async function returnEmpty(site: Site, lost: readonly number[]): Promise<void> {
  await site.sh(...lost.flatMap((host) => [`host wipe h${host}`, `host start h${host}`]));
  for (const host of lost) await site.until(`grep -q 'waiting for the cluster of' h${host}/log`);
  await site.sh(...site.replicas.map((host) => `host stop h${host}`));
  await site.sleep(15);
  await site.sh(...site.replicas.map((host) => `host start h${host}`));
  for (const host of site.replicas) await site.until(`curl -fs ${site.address(host)}:2381/livez`);
}

/** The only voter is put back from a snapshot, and leads in a later term until the link returns. */
async function returnRolledBack(site: Site, voter: number): Promise<void> {
  const move = `for each in old/*/*; do mv $each h${voter}/\${each#old/}; done`;
  await site.sh(`host wipe h${voter}`, move, site.splitting([voter]), `host start h${voter}`);
  await site.until(`${site.endpoints([voter])} holdfast ctl get /probe`);
  await site.sh("host split");
  const dryRun = `host run h${voter} holdfast disaster ${site.directories(voter)} </dev/null 2>&1`;
  await site.until(`${dryRun} | grep 'newer data'`);
}

/** Begins on any replica, which may name one with newer data. */
async function recoverFleet(site: Site, host = site.hosts[0]!): Promise<void> {
  const dryRun = `host run h${host} holdfast disaster ${site.directories(host)} </dev/null 2>&1`;
  const said = await site.until(`${dryRun} | grep -E 'last heard the leader| newer data'`);
  const [, newer] = /h(\d+) ha(?:s|ve) newer data/.exec(said) ?? [];
  if (newer !== undefined) return await recoverFleet(site, Number(newer));
  await recoverByAgent(site, host, "sites.md: Recover from the loss of the voters' site");
}

/** Recovers the most advanced replica, which it returns, and makes the others voters. */
async function recoverWithoutAgents(site: Site): Promise<number> {
  await site.sh(...site.hosts.map((host) => `host stop h${host}`));
  const all = site.hosts.map((host) => site.directories(host)).join(" ");
  const own = { "/var/lib/holdfast /mnt/copy-of-m2": all };
  const said = await site.sh(command("recovery.md: Stopped members", "copy-of-m2", own));
  const [, best] =
    /(?:Most advanced|Would recover): \S*?h(\d+)\/disk[^]*last heard the leader/.exec(said) ?? [];
  if (best === undefined) throw new Violation("a recovery says what may be lost", said);
  const survivor = Number(best);
  await recoverStopped(site, survivor);
  await site.sh(...site.hosts.flatMap((host) => (host === survivor ? [] : `host wipe h${host}`)));
  await rebuild(site, survivor);
  return survivor;
}

/** Nothing but the replicas may tell the voter of its rollback, or hold its backups. */
const mayRollBack = (setup: Setup): boolean =>
  has(setup, "fleet") && setup.members === 1 && setup.features.length === 2;

/** Larger clusters would need too many processes. */
const applies = (setup: Setup): boolean => has(setup, "replicas") && setup.members <= 3;

export const TWO_SITES: Steps = {
  switchover: {
    weight: 2,
    applies,
    async take(site) {
      await prepare(site);
      if (has(site, "fleet")) return await switchFleet(site);
      for (const take of stepsByHand(site).values()) await take();
    },
  },
  // The operator gives the old zone again, as soon as the command accepts it.
  "switch-back": {
    applies: (setup) => applies(setup) && has(setup, "fleet"),
    async take(site) {
      await prepare(site);
      await beginUntil(site, "remove", 1, "true");
      await site.retry(voterZones(site.zones.voters), /voters are needed/);
    },
  },
  "cut-switchover": {
    weight: 8,
    applies,
    // Once its only voter is removed, the old site has no link to cut.
    variants: (setup) => stepsOf(setup).filter((step) => step !== "by-hand/remove/1/of-1"),
    async take(site, { variant, random }) {
      await prepare(site);
      return await cutSwitchover(site, variant, random);
    },
  },
  "lose-site": {
    weight: 4,
    applies,
    variants: (setup) => [
      "dead",
      "cut-off",
      ...(has(setup, "fleet") ? ["wiped"] : []),
      ...(mayRollBack(setup) ? ["rolled-back"] : []),
    ],
    async take(site, { variant, random }) {
      await prepare(site);
      return await loseSite(site, variant, random);
    },
  },
};

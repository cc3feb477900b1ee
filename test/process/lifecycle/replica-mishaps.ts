/** What happens to a replica. The voters must go on serving, and it must stay a replica. */
import type { Mishap } from "./checks.ts";
import { DEAD_AFTER_SECONDS, has } from "./features.ts";
import { OF_SMALL_DISK, REPAIRS_ITSELF } from "./mishaps.ts";
import { setReplicas } from "./procedures.ts";
import type { Site } from "./site.ts";
import { type Steps, uses } from "./step.ts";

/** A fleet keeps a replica for longer than it would keep a voter. */
const outageOf = (site: Site): number => (has(site, "fleet") ? DEAD_AFTER_SECONDS + 10 : 0);

const ROWS: Readonly<Record<string, (site: Site, host: number) => Promise<Mishap>>> = {
  async killed(site, host) {
    const id = await site.idOf(host);
    await site.sh(`host kill h${host}`);
    const byHand = () =>
      site.sh(`holdfast ctl member list | grep -q ^${id}`, `host start h${host}`);
    return { codes: ["replica-unreachable"], seconds: outageOf(site), byHand };
  },
  // The finding says how to remove it.
  async lost(site, host) {
    await site.sh(`host wipe h${host}`);
    const byHand: Mishap["byHand"] = async ([finding]) => {
      await site.sh(/holdfast ctl (fleet drain|member remove) \w+/.exec(finding!.action)![0]);
      site.replicas = site.replicas.filter((each) => each !== host);
      await setReplicas(site, site.replicas.length + 1);
    };
    return { codes: ["replica-unreachable"], byHand };
  },
  async "cut-off"(site, host) {
    await site.sh(site.splitting([host]));
    const read = `${site.endpoints([host])} holdfast ctl get /probe --consistency=s`;
    // A login needs the leader.
    const byHand = () => site.sh(...(has(site, "auth") ? [] : [read]), "host split");
    return { codes: ["replica-lagging"], seconds: outageOf(site), byHand };
  },
  async "full-disk"(site, host) {
    const disk = `h${host}/${has(site, "wal-disk") ? "wal-disk" : "disk"}`;
    await site.sh(
      `host may-exit h${host}`,
      `mount -o remount,size=$(($(df -m --output=used ${disk} | tail -1) + 4))M ${disk}`,
      `cat /dev/zero >${disk}/junk || true`,
    );
    const byHand = () =>
      site.sh(`rm ${disk}/junk && mount -o remount,size=8G ${disk}`, `host restart h${host}`);
    return {
      codes: ["disk-full", "disk-unwritable", "replica-unreachable"],
      also: OF_SMALL_DISK,
      seconds: 15,
      byHand,
    };
  },
  async wiped(site, host) {
    await site.sh(`host wipe h${host}`, `host start h${host}`);
    return REPAIRS_ITSELF;
  },
};

export const REPLICA_MISHAPS: Steps = {
  "fail-replica": {
    weight: 4,
    applies: uses("replicas"),
    variants: () => Object.keys(ROWS),
    async take(site, { variant, random }) {
      const host = random.pick(site.replicas);
      const serving = site.servers.filter((each) => each !== host);
      return { ...(await ROWS[variant]!(site, host)), about: `h${host}`, serving };
    },
  },
};

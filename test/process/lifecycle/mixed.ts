/** Mishaps halfway through a migration, while the last member that runs etcd leads. */
import { changeProgram } from "./procedures.ts";
import { Violation } from "./shell.ts";
import type { Site } from "./site.ts";
import type { Step } from "./step.ts";

const MISHAPS: Readonly<Record<string, (site: Site, host: number) => Promise<void>>> = {
  async "full-disk"(site, host) {
    const free = `$(df -B1 --output=avail h${host}/disk | tail -n 1)`;
    await site.sh(`fallocate -l $((${free} - 25000000)) h${host}/disk/filler`);
    await site.until(`${site.endpoints([host])} holdfast ctl alarm list | grep -q NOSPACE`);
    const put = await site.try(
      `${site.endpoints(site.hosts.slice(-1))} holdfast ctl put /probe ''`,
    );
    if (put.code !== 0) throw new Violation("the cluster serves during the mishap", put.stderr);
    await site.sh(`rm h${host}/disk/filler`);
  },
  async wiped(site, host) {
    await site.sh(`host wipe h${host}`, `host start h${host}`);
    await site.until("holdfast health -w json | grep -q leader-cannot-repair");
    const { findings = [] } = await site.health();
    await site.sh(
      ...(findings.find(({ state }) => state === "leader-cannot-repair")?.commands ?? []),
    );
    await site.ready(host);
  },
};

/** With these, etcd does not stay the leader, or a wiped member waits for something else. */
const BLOCKING_FEATURES = ["fleet", "priorities", "witness"];

export const MIXED_MIGRATION: Step = {
  isForAll: true,
  weight: 2,
  applies: ({ program, members, features }) =>
    program === "etcd" &&
    members === 3 &&
    !features.some((name) => BLOCKING_FEATURES.includes(name)),
  variants: () => Object.keys(MISHAPS),
  take: (site, { variant }) =>
    changeProgram(site, "current", async () => {
      const { members = [] } = await site.health();
      const last = members.find(({ name }) => name === `h${site.hosts.at(-1)}`);
      await site.until(`holdfast ctl move-leader ${last?.id}`);
      await MISHAPS[variant]!(site, site.hosts[0]!);
    }),
};

/**
 * The endpoints that a client is given. One that has a choice reaches only the victim at first,
 * so that its streams are there on both servers, whatever its library would have chosen.
 */
import { poll } from "../../../test/support/harness/process.ts";
import { refuseClients, restoreLinks } from "../faults.ts";
import type { Lab, LabMember } from "../lab.ts";
import type { Row } from "./rows.ts";
import { startService } from "./service.ts";

interface Endpoints {
  readonly urls: readonly string[];
  /** Lets the client reach the other members. */
  readonly spread?: () => void | Promise<void>;
  /** Resolves once its load arrives there. */
  readonly used?: () => Promise<unknown>;
}

async function readsOf(member: LabMember): Promise<number> {
  return Number(/^etcd_mvcc_range_total (\d+)/m.exec(await member.page("/metrics"))?.[1]);
}

export const ENDPOINTS: Readonly<
  Record<Row["endpoints"], (lab: Lab, victim: LabMember) => Promise<Endpoints>>
> = {
  one: async (_, victim) => ({ urls: [victim.clientUrl] }),
  other: async (lab, victim) => ({ urls: [(await lab.followerOtherThan(victim)).clientUrl] }),
  async service(lab, victim) {
    const { url, spread } = await startService(lab, victim);
    return { urls: [url], spread };
  },
  async all(lab, victim) {
    const others = lab.members.filter((member) => member !== victim);
    await Promise.all(others.map(refuseClients));
    const isUsed = async (member: LabMember): Promise<void> => {
      const before = await readsOf(member);
      await poll(
        `the client reads from ${member.clientUrl}`,
        async () => (await readsOf(member)) > before + 3,
      );
    };
    return {
      urls: [...others, victim].map(({ clientUrl }) => clientUrl),
      spread: () => restoreLinks(lab),
      used: () => Promise.all(lab.members.map(isUsed)),
    };
  },
};

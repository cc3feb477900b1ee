/**
 * Stands in for a Kubernetes Service. New connections go in turn to the members that are ready,
 * and open ones stay where they are. The probes are the chart's, but quicker.
 */
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { probe } from "../../../test/support/harness/process.ts";
import type { Lab, LabMember } from "../lab.ts";

const PERIOD_MS = 2_000;
const FAILURE_THRESHOLD = 2;

/** It has only `first` until `spread` is called. */
export async function startService(
  lab: Lab,
  first: LabMember,
): Promise<{ url: string; spread: () => void }> {
  const ready = new Set([first]);
  let turn = 0;
  const server = createServer({ noDelay: true }, (client) => {
    const member = [...ready][turn++ % ready.size];
    if (member === undefined) return void client.resetAndDestroy();
    lab.note(`the Service passes a connection to ${member.clientUrl}`);
    const upstream = connect({
      host: member.place.clientHost,
      port: member.place.clientPort,
      noDelay: true,
    });
    lab.after(() => upstream.destroy());
    lab.after(() => client.destroy());
    client.on("error", () => upstream.destroy());
    upstream.on("error", () => client.destroy());
    client.pipe(upstream).pipe(client);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  lab.after(() => server.close());

  async function follow(member: LabMember): Promise<void> {
    let failures = 0;
    while (!lab.isDisposed) {
      const period = sleep(PERIOD_MS);
      const response = await probe(`${member.metricsUrl}/readyz`);
      failures = response?.status === 200 ? 0 : failures + 1;
      if (failures === 0) ready.add(member);
      if (failures === FAILURE_THRESHOLD && ready.delete(member))
        lab.note(`${member.clientUrl} is not ready`);
      await period;
    }
  }

  return {
    url: `${new URL(first.clientUrl).protocol}//127.0.0.1:${(server.address() as AddressInfo).port}`,
    spread: () => lab.members.forEach((member) => void follow(member)),
  };
}

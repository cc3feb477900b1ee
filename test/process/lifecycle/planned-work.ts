/** Planned work with a store that is slow to copy, which an unchanged client must not notice. */
import { randomBytes } from "node:crypto";
import { startSteadyClient } from "../../support/harness/steady-client.ts";
import { has } from "./features.ts";
import { compact, remove } from "./procedures.ts";
import { Violation } from "./shell.ts";
import type { Site } from "./site.ts";

/** A copy takes half a minute, which is three times the TTL of the client's leases. */
const BALLAST_MEGABYTES = 30;
const RATE = "8mbit";

async function addBallast(site: Site): Promise<void> {
  site.record(`# A client stores ${BALLAST_MEGABYTES} MB under /ballast/.`);
  using connection = site.connect(site.hosts[0]!);
  for (let at = 0; at < BALLAST_MEGABYTES; at += 1) {
    await connection.put(`/ballast/${at}`, randomBytes(1_000_000));
  }
  for (const host of site.servers) await site.until(`${site.endpoints([host])} holdfast ctl get /`);
}

/** Runs `work` beside etcd's Go client, which knows only the hosts that vote at first. */
export async function unnoticed(site: Site, work: () => Promise<unknown>): Promise<void> {
  await addBallast(site);
  await site.sh(`host throttle ${RATE}`);
  const flags = [
    `--endpoints=${site.hosts.map((host) => site.url(host, 2379)).join()}`,
    "--locks",
    ...(site.tls ? ["--cacert=root/ca.pem", "--cert=root/cert.pem", "--key=root/key.pem"] : []),
    ...(has(site, "auth") ? ["--user=root:root"] : []),
  ];
  site.record(`# test/support/harness/steady-client.go starts, with ${flags.join(" ")}`);
  const stop = await startSteadyClient(flags);
  await work();
  const noticed = { ...(await stop()), timeline: undefined };
  site.note(`the client noticed ${JSON.stringify(noticed)}`);
  if (Object.keys(noticed.failures).length > 0 || noticed.lostLocks !== 0) {
    throw new Violation(
      "planned work fails no request and loses no lease",
      JSON.stringify(noticed),
    );
  }
  await site.sh("host throttle");
  await remove(site, "/steady/");
  await compact(site, await remove(site, "/ballast/"));
}

/** A second application on one member, with hundreds of watches of one key, and of leases. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { errorText } from "#base";
import { type Client, connect } from "#client";
import { poll } from "../../test/support/harness/process.ts";
import type { Lab, LabMember } from "./lab.ts";

const SIZE = 200;
const VALUE = "x".repeat(10_000);
const WRITE_PERIOD_MS = 200;
const TTL_SECONDS = 10;
const DELIVERY_MS_MAX = 3_000;

function clientOf(lab: Lab, { clientUrl: url }: LabMember): Client {
  const flag = (name: string) =>
    lab.clientFlags.find((one) => one.startsWith(`--${name}=`))?.slice(name.length + 3);
  const pem = (name: string) => readFileSync(flag(name)!);
  const client = connect({
    endpoints: url,
    tls: lab.pki && { ca: pem("cacert"), cert: pem("cert"), key: pem("key") },
    user: flag("user") === undefined ? undefined : { name: "root", password: "root" },
  });
  lab.after(() => client.close());
  return client;
}

/** Returns a function that stops the writes, and throws if a watch is late or a lease was lost. */
export async function startCrowd(lab: Lab, member: LabMember): Promise<() => Promise<void>> {
  const [client, writer] = [clientOf(lab, member), clientOf(lab, lab.otherThan(member))];
  const times = Array.from({ length: SIZE });
  const leases = await Promise.all(times.map(() => client.lease.grantKept(TTL_SECONDS)));
  const revisions = times.map(() => 0);
  const follow = async (at: number): Promise<void> => {
    for await (const { header } of client.watch("crowd", { requireLeader: false })) {
      revisions[at] = header.revision;
    }
  };
  const note = (error: unknown): void => lab.note(`the crowd: ${errorText(error)}`);
  for (const at of times.keys()) follow(at).catch(note);
  const timer = setInterval(() => void writer.kv.put("crowd", VALUE).catch(note), WRITE_PERIOD_MS);
  lab.after(() => clearInterval(timer));
  await poll("the crowd's watches get events", () => !revisions.includes(0));
  return async () => {
    await sleep(5_000);
    const { revision } = (await writer.kv.put("crowd", "last")).header;
    const hasArrived = (): boolean => revisions.every((one) => one >= revision);
    await poll("the crowd's watches are current", hasArrived, DELIVERY_MS_MAX);
    clearInterval(timer);
    assert.ok(!leases.some(({ lost }) => lost.aborted), "the crowd lost a lease");
  };
}

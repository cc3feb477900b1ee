/** How much of the quota, and of the disk, the same values take on etcd 3.7 and on Holdfast. */
import { randomBytes } from "node:crypto";
import { flagsOf } from "../test/support/harness/arguments.ts";
import { connect, op } from "#client";
import { http, type Kind, start } from "../test/support/harness/process.ts";

const USAGE = `node bench/quota-sweep.ts [options]
  --sizes a,b   value sizes in bytes (default: 100 B to 1.5 MB, and around the page sizes)
  --bytes N     the data to write of each size (default 24000000)`;
const SIZES =
  "100,300,1000,1300,1990,2700,3950,4050,5000,6000,7200,8100,8300,10000,12000,16400,24600," +
  "33000,100000,500000,1500000";
const flags = flagsOf(
  { sizes: { type: "string", default: SIZES }, bytes: { type: "string", default: "24000000" } },
  USAGE,
);

/** Fills a new member and defragments it, which is etcd's best case. Returns its metrics. */
async function measure(kind: Kind, valueBytes: number): Promise<(metric: string) => number> {
  const server = await start(kind);
  try {
    using client = connect({ endpoints: [server.address], timeoutMs: 60_000 });
    const value = randomBytes(valueBytes);
    const batch = Math.max(1, Math.min(128, Math.floor(1_000_000 / valueBytes)));
    for (let at = 0; at * valueBytes < Number(flags.bytes); at += batch) {
      const puts = Array.from({ length: batch }, (_, more) => op.put(`/pods/${at + more}`, value));
      await client.kv
        .txn()
        .andThen(...puts)
        .commit();
    }
    await http(`${server.url}/v3/maintenance/defragment`, "POST", "{}");
    const { body } = await http(`${server.url}/metrics`);
    return (metric) => Number(new RegExp(`^${metric} (\\S+)$`, "m").exec(body)?.[1]);
  } finally {
    await server.dispose();
  }
}

const FILE = "etcd_mvcc_db_total_size_in_bytes";
console.log("value bytes\tquota / etcd's\tfile / etcd's\tfile / quota used");
for (const valueBytes of flags.sizes.split(",").map(Number)) {
  const theirs = (await measure("etcd", valueBytes))(FILE);
  const ours = await measure("holdfast", valueBytes);
  const [used, file] = [ours("holdfast_server_quota_backend_used_bytes"), ours(FILE)];
  const ratios = [used / theirs, file / theirs, file / used];
  console.log([valueBytes, ...ratios.map((ratio) => ratio.toFixed(3))].join("\t"));
}

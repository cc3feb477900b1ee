/**
 * Writes the fixtures of one release, with that release's own code. Run it once a release, and
 * never regenerate the fixtures of an older one with newer code.
 *
 *     node test/process/release/generate.ts 0.8.0
 *
 * fixtures/COMMIT.tar.gz holds the data directories of three members (m1 and m2 stopped cleanly, m3
 * killed, so that its store is behind its WAL), snap.db, and the scheduled backups. From 0.3.0 on
 * it also holds the files of featured-member.ts, and from 0.5.0 on those of replica-pair.ts. Their
 * keys protect nothing else.
 * fixtures/COMMIT.json holds what that release served from them.
 */
import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect, op } from "#client";
import { holdfastCommand, poll, temporaryDirectory } from "../../support/harness/process.ts";
import { checkOutRelease, type Release, RELEASES } from "../../support/harness/release.ts";
import { NAMES, readContents, startMembers } from "./cluster.ts";
import { generateFeatured } from "./generate-featured.ts";
import { generatePair } from "./generate-pair.ts";

const version = process.argv[2] as Release;
const release = RELEASES[version];
if (release === undefined) throw new Error("usage: generate.ts VERSION, one of RELEASES");
const checkout = checkOutRelease(version);
const directory = temporaryDirectory("release");
const backups = join(directory, "backups");
mkdirSync(backups);
const flags = [
  `--backup-location=${backups}`,
  "--backup-log-period=1s",
  "--backend-batch-interval=1h",
  "--quota-backend-bytes=1000000",
];
const [m1, m2, m3] = await startMembers({ directory, names: NAMES, checkout, flags });
if (m1 === undefined || m2 === undefined || m3 === undefined) throw new Error("members missing");

/** How many members have a finished backup file with such a name. */
function backedUp(pattern: RegExp): number {
  const files = readdirSync(backups, { recursive: true, encoding: "utf8" });
  return new Set(files.filter((path) => pattern.test(path)).map((path) => path.split("/")[0])).size;
}
// Writes come after the first backup snapshot, so that a restore has to replay archived WAL.
await poll("first backup", () => backedUp(/\.db$/) === NAMES.length, 120_000);

const client = connect({ endpoints: [m1.url] });
await client.kv.put("compacted", "old");
await client.kv.put("compacted", "new");
await client.kv.put("deleted", "soon");
await client.kv.compact((await client.kv.put("empty", "")).header.revision);
await client.kv.put(Buffer.from([0, 255, 10]), Buffer.from([255, 0, 128]));
await client.kv.put("large", "0123456789".repeat(3000));
await client.kv.txn().andThen(op.put("txn/a", "1"), op.put("txn/b", "2")).commit();
await client.kv.put("txn/a", "3");
await client.kv.delete("deleted");
const kept = await client.lease.grant(900_000_000);
const revoked = await client.lease.grant(800_000_000);
await client.lease.grant(700_000_000);
await client.kv.put("leased", "kept", { lease: kept.id });
await client.kv.put("revoked", "gone", { lease: revoked.id });
await client.lease.revoke(revoked.id);
// Beyond the quota: it is rejected and raises NOSPACE.
await client.kv.put("too-large", Buffer.alloc(1_200_000)).catch((error: unknown) => {
  if (!String(error).includes("space exceeded")) throw error;
});
await poll("alarm", async () => (await client.maintenance.alarms()).alarms.length > 0);
const { revision } = (await client.kv.delete("txn/b")).header;
client.close();

await poll("WAL archive", () => backedUp(new RegExp(`_r${revision}_.*wal$`)) === NAMES.length);
const { program, args } = holdfastCommand(checkout);
const save = ["ctl", `--endpoints=${m1.url}`, "snapshot", "save", join(directory, "snap.db")];
execFileSync(program, [...args, ...save]);
const contents = await readContents(m3);
await m3.kill();
await m2.stop();
await m1.stop();
const featured = await generateFeatured(directory, checkout);
const pair = await generatePair(directory, checkout);

const fixtures = join(import.meta.dirname, "fixtures");
mkdirSync(fixtures, { recursive: true });
const served = JSON.stringify({ ...contents, features: featured.served }, undefined, 2);
writeFileSync(join(fixtures, `${release}.json`), `${served}\n`);
const archive = join(fixtures, `${release}.tar.gz`);
const options = ["--sparse", "--exclude=*.sock", "--owner=0", "--group=0", "--numeric-owner"];
const files = [...NAMES, "snap.db", "backups", ...featured.files, ...pair];
execFileSync("tar", [...options, "-czf", archive, ...files], { cwd: directory });

/** The part of generate.ts that fills the member of featured-member.ts. */
import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { connect } from "#client";
import { pods } from "../../../bench/pods.ts";
import { v2 } from "../../support/harness/http-api.ts";
import { holdfastCommand, poll } from "../../support/harness/process.ts";
import { FEATURED_NAME, readFeatures, startFeatured } from "./featured-member.ts";

/** Enough for a defragmentation to learn a compression dictionary. */
const PODS = 150;

/** Returns the files that it wrote in `directory`, and what the release served from them. */
export async function generateFeatured(directory: string, checkout: string) {
  const { program, args } = holdfastCommand(checkout);
  const output = (command: string, ...words: string[]) =>
    execFileSync(command, words, { cwd: directory, encoding: "utf8" }).trim();
  output(program, ...args, "pki", "init", "cluster.secret");
  const client = "client root --cluster-secret-file=cluster.secret --out=root-tls";
  output(program, ...args, "pki", ...client.split(" "), "--valid-for=876000h");
  output("age-keygen", "-o", "key.txt");
  mkdirSync(join(directory, "encrypted"));
  const flags = [
    "--bcrypt-cost=4",
    "--backup-location=encrypted",
    "--backup-log-period=1s",
    "--backup-compression=zstd",
    `--backup-encrypt-to=${output("age-keygen", "-y", "key.txt")}`,
  ];
  const member = await startFeatured(directory, { checkout, flags });
  const { server, ask } = member;
  const backedUp = (part: string) =>
    readdirSync(join(directory, "encrypted"), { recursive: true, encoding: "utf8" }).some(
      (path) => path.includes(part) && path.endsWith(".age"),
    );
  await poll("first backup", () => backedUp(".db"), 120_000);

  using writer = connect({ endpoints: [server.url], timeoutMs: 60_000 });
  const source = pods();
  for (let count = 1; count <= PODS; count += 1) {
    const { key, value } = source.next().value;
    await writer.kv.put(key, value);
    if (count === PODS - 10) await ask("defrag");
  }
  await poll("a v2 write", async () => {
    return (await v2(server.url, "PUT", "/old", { value: "v2" })).status < 300;
  });
  for (const command of [
    "quota set prefix /app/ --keys=10 --bytes=1000",
    "quota set user app --rate=1000",
    "user add root:pw",
    "user grant-role root root",
    "role add app",
    "role grant-permission app readwrite /app/ --prefix",
    "user add app:pw",
    "user grant-role app app",
    "auth enable",
  ]) {
    await ask(...command.split(" "));
  }
  const { revision } = JSON.parse(await ask("put", "/app/key", "value", "-w=json")).header;
  await poll("WAL archive", () => backedUp(`_r${revision}_`));
  const served = await readFeatures(member);
  await server.kill();
  return { files: [FEATURED_NAME, "cluster.secret", "root-tls", "key.txt", "encrypted"], served };
}

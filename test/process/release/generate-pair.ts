/** The part of generate.ts that fills the members of replica-pair.ts. */
import { execFileSync } from "node:child_process";
import { copyFileSync, existsSync } from "node:fs";
import { join } from "node:path";
import { holdfastCommand, poll } from "../../support/harness/process.ts";
import { PAIR, PAIR_CLIENTS, startOfPair } from "./replica-pair.ts";

/** Returns the files that it wrote in `directory`. */
export async function generatePair(directory: string, checkout: string): Promise<string[]> {
  const { program, args } = holdfastCommand(checkout);
  const pki = (line: string) =>
    execFileSync(program, [...args, "pki", ...line.split(" ")], { cwd: directory });
  pki("init voter.secret");
  for (const name of PAIR_CLIENTS) {
    pki(`client ${name} --cluster-secret-file=voter.secret --out=${name} --valid-for=876000h`);
  }
  copyFileSync(join(directory, "voter.secret"), join(directory, "replica.secret"));
  pki("revoke --cluster-secret-file=voter.secret --name=revoked");

  await using voter = await startOfPair(directory, "voter", checkout);
  await voter.ask("member add replica --learner --peer-urls=unix://replica:2380");
  await using replica = await startOfPair(directory, "replica", checkout);
  await replica.ask("put key old");
  for (const file of ["replica.json", "revocations.json"]) {
    await poll(file, () => existsSync(join(directory, "replica", "member", file)), 60_000);
  }
  await replica.server.stop();
  await voter.server.stop();
  return [...PAIR, ...PAIR.map((name) => `${name}.secret`), ...PAIR_CLIENTS];
}

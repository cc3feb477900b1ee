/** A standby is idle until a voter fails, so its faults have to be found before that. */
import { generateKeyPairSync } from "node:crypto";
import { renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { Finding } from "#runbook";
import { prove } from "../../support/fixtures/proof.ts";
import { ctl } from "../../support/harness/ctl.ts";
import { OF_THE_MACHINE } from "../../support/harness/diagnosis.ts";
import { Operator, quoted } from "../../support/harness/operator.ts";
import { poll } from "../../support/harness/process.ts";
import { Fleet } from "./harness.ts";

test("standby: has another key, could not start a member, or vanishes → health and fleet status report it", async (t) => {
  const fleet = await Fleet.create(t, 2, ["--size=1"]);
  const keyOf = (name: string): string => join(fleet.directory, `${name}.key`);
  const newKey = () =>
    generateKeyPairSync("ed25519").privateKey.export({ type: "pkcs8", format: "pem" });
  const key = newKey();
  const [h1, h2] = fleet.members.map((host) => {
    writeFileSync(keyOf(host.name), key);
    const flags = [`--auth-token=jwt,sign-method=EdDSA,priv-key=${keyOf(host.name)}`];
    return { host, flags };
  });
  h1.host.launch({ flags: [...h1.flags, "--bootstrap-expect=1", "--bootstrap-hosts=h1"] });
  const witness = join(fleet.directory, "witness");
  h2.host.launch({ flags: [...h2.flags, `--witness-dir=${witness}/h2`] });
  await fleet.settled(1, 1);
  const endpoint = `--endpoints=${h1.host.clientUrl}`;
  const untilCodes = async (...words: string[]): Promise<void> => {
    let last = "";
    const isThere = async (): Promise<boolean> => {
      const codesOf = async (command: string[]): Promise<string> => {
        last = (await ctl([endpoint, ...command, "-w", "json"])).stdout;
        const { findings = [{ state: "none" }] } = JSON.parse(last) as { findings?: Finding[] };
        return findings
          .map(({ state }) => state)
          .filter((code) => !OF_THE_MACHINE.includes(code))
          .join();
      };
      const both = [await codesOf(["fleet", "status"]), await codesOf(["health"])];
      return both.every((codes) => codes === words.join());
    };
    await poll(`the findings ${words.join()}`, isThere, 60_000).catch((error: Error) => {
      throw new Error(`${error.message}\n${last}`);
    });
  };
  await untilCodes();

  rmSync(witness, { recursive: true, force: true });
  writeFileSync(witness, "not a directory");
  await untilCodes("standby-unfit");
  const operator = new Operator([{ address: h1.host.clientUrl }]);
  await prove(operator, "h2 standby-unfit", { remedy: () => rmSync(witness) });
  await untilCodes();

  renameSync(keyOf("h2"), keyOf("moved"));
  await untilCodes("standby-unfit");
  await fleet.settled(1, 0);
  writeFileSync(keyOf("h2"), newKey());
  await untilCodes("settings-changing");

  await h2.host.kill();
  await untilCodes("standby-missing");
  // The fleet record remembers it.
  await h1.host.kill();
  h1.host.launch({ flags: h1.flags });
  await fleet.settled(1, 0);
  await untilCodes("standby-missing");
  await prove(operator, "h2 standby-missing", {
    remedy: (text) => operator.run(quoted(text, "holdfast ctl fleet drain")),
  });
  await untilCodes();
});

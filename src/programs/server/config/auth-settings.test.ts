import assert from "node:assert/strict";
import { test } from "node:test";
import { fakeLogger } from "#fakes";
import { resolveConfig } from "./server-config.ts";
import { openAuthSettings } from "./auth-settings.ts";

test("auth settings: --bcrypt-cost is used, or replaced by the default with a warning (AR-08)", async () => {
  const warnings: string[] = [];
  const logger = fakeLogger({ warn: (text: string) => void warnings.push(text) });
  const prefixAt = async (cost: string): Promise<string> => {
    const { config } = resolveConfig(new Map([["bcrypt-cost", cost]]));
    const { hasher } = await openAuthSettings(config, logger);
    return (await hasher.hash(Buffer.from("pw"))).toString("latin1", 0, 7);
  };
  assert.deepEqual([await prefixAt("4"), await prefixAt("40")], ["$2a$04$", "$2a$10$"]);
  assert.deepEqual(warnings, ["--bcrypt-cost 40 is not between 4 and 31; using 10"]);
});

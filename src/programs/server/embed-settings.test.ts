import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { FLAGS } from "./config/flag-table.ts";
import { embeddedConfigOf, type StartMemberOptions } from "./embed-settings.ts";

test("embeddedConfigOf: each flag → changes the configuration, or is refused", () => {
  const configOf = (flags: StartMemberOptions["flags"]) =>
    embeddedConfigOf({ dataDirectory: "data", flags }).config;
  const samples = { int: "7", uint: "7", duration: "7s", urls: "http://127.0.0.1:7", list: "a" };
  const plain = configOf({});
  let accepted = 0;
  for (const { name, kind, choices, default: initial } of FLAGS) {
    const other = choices?.find((choice) => choice !== initial);
    const value = other ?? (kind === "bool" ? initial !== "true" : (samples[kind] ?? "7"));
    let config: typeof plain;
    try {
      config = configOf({ [name]: value });
    } catch (error) {
      assert.equal((error as Error).name, "ConfigError", name);
      continue;
    }
    accepted += 1;
    assert.notDeepEqual(config, plain, name);
    for (const field of ["listenClientUrls", "advertiseClientUrls", "listenPeerUrls"] as const) {
      const flag = field.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
      if (name === flag) assert.deepEqual(config[field], [value], name);
    }
  }
  assert.ok(accepted > 50, `only ${accepted} flags were accepted`);
});

test("embeddedConfigOf: relative paths → none depends on the working directory after the start", () => {
  const { config } = embeddedConfigOf({
    dataDirectory: "data",
    listenClientUrls: ["unix://client.sock"],
    flags: { "wal-dir": "wal", "audit-log": "audit.log", "backup-location": "backups" },
  });
  const here = (name: string): string => join(process.cwd(), name);
  assert.deepEqual(
    [
      config.dataDirectory,
      config.walDirectory,
      config.audit?.path,
      config.flags["backup-location"],
    ],
    ["data", "wal", "audit.log", "backups"].map(here),
  );
  assert.deepEqual(config.listenClientUrls, [`unix://${here("client.sock")}`]);
});

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { openLog } from "#host";
import { FakeMember } from "../../../../test/support/fixtures/rpc.ts";
import { temporaryDirectory } from "../../../../test/support/harness/process.ts";
import { readCommandLine } from "../config/command-line.ts";
import { resolveConfig } from "../config/server-config.ts";
import { prepareAudit } from "./audit-log.ts";

test("audit log: a file that ends with half a line → the next line is whole, and none is empty", async () => {
  const path = join(temporaryDirectory("audit"), "audit.log");
  writeFileSync(path, '{"time":"20');
  const { config } = resolveConfig(readCommandLine([`--audit-log=${path}`]).settings);
  const logger = openLog({ level: "fatal", format: "json", outputs: [] });
  const member = Object.assign(new FakeMember(), { observeChanges() {} });
  for (let run = 0; run < 2; run += 1) {
    await (await prepareAudit({ config, logger }))?.start({ member }).close?.run();
  }
  const [half, ...lines] = readFileSync(path, "utf8").trimEnd().split("\n");
  assert.equal(half, '{"time":"20');
  assert.deepEqual(
    lines.map((line) => JSON.parse(line).operation),
    ["AuditStart", "AuditStop", "AuditStart", "AuditStop"],
  );
});

import assert from "node:assert/strict";
import { resolve } from "node:path";
import { test } from "node:test";
import { askAgent } from "#disaster/socket";
import { temporary } from "../../../../test/support/fixtures/disaster.ts";
import { host } from "../../../../test/support/fixtures/fleet-reports.ts";
import { serveDisaster } from "./serve-disaster.ts";

test("serveDisaster: --backup-location is relative → a restore is given the absolute path", async (t) => {
  const dataDirectory = temporary(t);
  const logger = { child: () => logger };
  const flags = { "backup-location": "no-such-backups", "backup-encrypt-to": [] };
  const server = await serveDisaster({
    host: { freshHosts: async () => [host("a")] },
    config: { dataDirectory, flags },
    logger,
  });
  t.after(() => server.close());
  const { site } = await askAgent(dataDirectory, "restore");
  assert.equal(site.location, resolve("no-such-backups"));
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { readCommandLine } from "../config/command-line.ts";
import { resolveConfig } from "../config/server-config.ts";
import { neededPaths } from "./named-paths.ts";

test("neededPaths: directories, keys and sockets are awaited; logs and backups are not", () => {
  const { settings } = readCommandLine([
    "--wal-dir=/needed/wal",
    "--witness-dir=/needed/witness",
    "--cert-file=/needed/cert",
    "--key-file=/needed/key",
    "--auth-token=jwt,sign-method=RS256,priv-key=/needed/jwt",
    "--listen-metrics-urls=unix:///needed/socket",
    "--audit-log=/other/audit",
    "--log-outputs=/other/log",
    "--backup-location=/other/backups",
  ]);
  const paths = neededPaths(resolveConfig(settings).config).map(({ path }) => path);
  const names = ["cert", "jwt", "key", "socket", "wal", "witness"];
  assert.deepEqual(paths.sort(), [...names.map((name) => `/needed/${name}`), "default.etcd"]);
});

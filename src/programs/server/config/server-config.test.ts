import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { FlagError } from "#cli";
import type { ServerConfig } from "./config.ts";
import { ConfigError } from "./config-error.ts";
import { type Flag, FLAGS } from "./flag-table.ts";
import { resolveConfig } from "./server-config.ts";
import { checkListenOverlap } from "./url-flags.ts";

function resolve(flags: Record<string, string>): ServerConfig {
  return resolveConfig(new Map(Object.entries(flags))).config;
}

function warningsOf(flags: Record<string, string>): readonly string[] {
  return resolveConfig(new Map(Object.entries(flags))).warnings;
}

/** A valid value that is not the flag's default. */
function otherValue({ name, kind, default: text }: Flag): string {
  if (kind === "bool") return String(text !== "true");
  if (kind === "duration") return "7h";
  if (name === "feature-gates") return "InitialCorruptCheck=true";
  return kind === "int" || kind === "uint" ? "77" : "something";
}

function refusal(flags: Record<string, string>): string {
  try {
    resolve(flags);
  } catch (error) {
    assert.ok(error instanceof ConfigError || error instanceof FlagError, String(error));
    return error.message;
  }
  return "";
}

test("config: no option at all → etcd's defaults", () => {
  const config = resolve({});
  assert.equal(config.name, "default");
  assert.equal(config.dataDirectory, "default.etcd");
  assert.deepEqual(config.listenClientUrls, ["http://localhost:2379"]);
  assert.deepEqual(config.advertiseClientUrls, ["http://localhost:2379"]);
  assert.deepEqual(config.initialCluster, [
    { name: "default", peerUrls: ["http://localhost:2380"] },
  ]);
  assert.equal(config.clusterToken, "etcd-cluster");
  assert.equal(config.minorVersion, 7);
  assert.equal(config.flags["max-request-bytes"], 1_572_864);
  assert.equal(config.flags["max-concurrent-streams"], 4_294_967_295);
  assert.deepEqual(config.keepalive, {
    minTimeMs: 5000,
    timeMs: 7_200_000,
    timeoutMs: 20_000,
    permitWithoutStream: true,
  });
  assert.deepEqual(
    [config.flags["heartbeat-interval"], config.flags["election-timeout"]],
    [100, 1000],
  );
  assert.deepEqual(config.retention, { mode: "off" });
  assert.equal(config.flags["watch-progress-notify-interval"], 600_000);
  assert.equal(config.clientTls.files, undefined);
  assert.deepEqual(config.log.outputs, ["default"]);
});

test("config: the data directory and the initial cluster default from --name", () => {
  const config = resolve({ name: "m1", "initial-advertise-peer-urls": "http://10.0.0.1:2380" });
  assert.equal(config.dataDirectory, "m1.etcd");
  assert.deepEqual(config.initialCluster, [{ name: "m1", peerUrls: ["http://10.0.0.1:2380"] }]);
});

test("config: clustering flags are parsed into typed values, with etcd's defaults", () => {
  const config = resolve({});
  assert.deepEqual(config.listenPeerUrls, ["http://localhost:2380"]);
  assert.deepEqual(config.advertisePeerUrls, ["http://localhost:2380"]);
  assert.equal(config.initialClusterState, "new");
  assert.deepEqual(
    [
      config.flags["pre-vote"],
      config.flags["strict-reconfig-check"],
      config.flags["force-new-cluster"],
    ],
    [true, true, false],
  );
  assert.deepEqual(
    [config.flags["max-learners"], config.flags["snapshot-catchup-entries"]],
    [1, 5000],
  );
  assert.deepEqual(
    [config.flags["raft-read-timeout"], config.flags["raft-write-timeout"]],
    [5000, 5000],
  );
  assert.equal(config.flags["initial-election-tick-advance"], true);
  const other = resolve({
    "initial-cluster": "b=http://b:1,a=http://a:2,a=http://a:1",
    "initial-cluster-state": "existing",
    "pre-vote": "false",
    "strict-reconfig-check": "false",
    "max-learners": "3",
    "force-new-cluster": "true",
    "initial-election-tick-advance": "false",
    "raft-read-timeout": "8s",
  });
  assert.deepEqual(other.initialCluster, [
    { name: "a", peerUrls: ["http://a:1", "http://a:2"] },
    { name: "b", peerUrls: ["http://b:1"] },
  ]);
  assert.deepEqual(
    [
      other.flags["pre-vote"],
      other.flags["strict-reconfig-check"],
      other.flags["force-new-cluster"],
      other.flags["initial-election-tick-advance"],
    ],
    [false, false, true, false],
  );
  assert.deepEqual([other.flags["max-learners"], other.flags["raft-read-timeout"]], [3, 8000]);
  // Typically an unset shell variable. With the default, each member would form its own cluster.
  assert.deepEqual(resolve({ "initial-cluster": "" }).initialCluster, []);
  assert.match(refusal({ "initial-cluster-state": "old" }), /unexpected clusterState "old"/);
});

test("config: peer TLS has its own files and client key pair; CN and hostname lists conflict (TL-04, TL-06)", () => {
  const https = { "listen-peer-urls": "https://127.0.0.1:1" };
  const pair = { "peer-cert-file": "c", "peer-key-file": "k" };
  assert.match(refusal(https), /--peer-cert-file, --peer-key-file\) must be provided for peer url/);
  assert.match(
    refusal({ "peer-cert-file": "c" }),
    /--peer-cert-file and --peer-key-file must both/,
  );
  assert.match(
    refusal({ ...https, ...pair, "peer-client-cert-file": "x" }),
    /--peer-client-cert-file and --peer-client-key-file must both be present/,
  );
  assert.match(
    refusal({ ...https, ...pair, "peer-cert-allowed-cn": "a", "peer-cert-allowed-hostname": "b" }),
    /mutually exclusive/,
  );
  const { peerTls } = resolve({
    ...https,
    ...pair,
    "peer-trusted-ca-file": "ca",
    "peer-client-cert-auth": "true",
    "peer-client-cert-file": "cc",
    "peer-client-key-file": "ck",
    "peer-cert-allowed-cn": "a,b",
    "peer-crl-file": "crl",
  });
  assert.deepEqual(
    [peerTls.files?.certFile, peerTls.dialling?.certFile, peerTls.dialling?.keyFile],
    ["c", "cc", "ck"],
  );
  assert.deepEqual(peerTls.files?.allowedCommonNames, ["a", "b"]);
  assert.deepEqual([peerTls.files?.trustedCaFile, peerTls.files?.crlFile], ["ca", "crl"]);
  assert.equal(resolve({ ...https, "peer-auto-tls": "true" }).peerTls.isAuto, true);
});

test("config: times and URLs are checked as etcd does", () => {
  assert.match(
    refusal({ "heartbeat-interval": "900" }),
    /--election-timeout\[1000ms\] should be at least as 5 times as --heartbeat-interval\[900ms\]/,
  );
  assert.match(refusal({ "election-timeout": "60000" }), /is too long/);
  assert.match(refusal({ "heartbeat-interval": "0" }), /--heartbeat-interval must be >0/);
  assert.match(
    refusal({ "listen-client-urls": "http://127.0.0.1:1" }),
    /^--advertise-client-urls is required when --listen-client-urls is set explicitly$/,
  );
  const advertise = { "advertise-client-urls": "http://h:1" };
  assert.match(
    refusal({ ...advertise, "listen-client-urls": "http://example.com:1" }),
    /expected IP/,
  );
  assert.match(refusal({ ...advertise, "listen-client-urls": "127.0.0.1:1" }), /must begin with/);
  assert.match(refusal({ "advertise-client-urls": "http://:2379" }), /must name a host/);
  const several = "http://0.0.0.0:0,unix://name:1,https://[::1]:5";
  const config = resolve({ ...advertise, "listen-client-urls": several, "auto-tls": "true" });
  assert.deepEqual(config.listenClientUrls, several.split(","));
});

test("config: listen URLs that take each other's port → an error that names both", () => {
  const check = (client: string, more: Record<string, string> = {}): void =>
    checkListenOverlap(
      resolve({ "advertise-client-urls": "http://h:1", "listen-client-urls": client, ...more }),
    );
  check("http://0.0.0.0:1,http://[::]:1");
  check("http://localhost:1,http://127.0.0.1:1,http://127.0.0.2:1");
  check("http://0.0.0.0:0,http://127.0.0.1:0");
  check("http://0.0.0.0:1,http://127.0.0.1:1", { "socket-reuse-port": "true" });
  assert.throws(
    () => check("http://0.0.0.0:1,http://127.0.0.1:1"),
    /0\.0\.0\.0:1 and --listen-client-urls http:\/\/127\.0\.0\.1:1 overlap/,
  );
  assert.throws(() => check("http://127.0.0.1:2380"), /--listen-peer-urls .*:2380 overlap/);
  assert.throws(() => check("unix://a", { "listen-metrics-urls": "unix://a" }), /overlap/);
});

test("config: https without both a certificate and a key is rejected (TL-06)", () => {
  const https = {
    "listen-client-urls": "https://127.0.0.1:1",
    "advertise-client-urls": "https://127.0.0.1:1",
  };
  assert.match(refusal(https), /TLS key\/cert .* must be provided for client url https:/);
  assert.match(refusal({ ...https, "cert-file": "c" }), /must both be present/);
  const config = resolve({ ...https, "cert-file": "c", "key-file": "k", "cipher-suites": "A,B" });
  assert.deepEqual(config.clientTls.files?.cipherSuites, ["A", "B"]);
  assert.equal(resolve({ ...https, "auto-tls": "true" }).clientTls.isAuto, true);
  assert.match(
    warningsOf({ "peer-auto-tls": "true", "peer-trusted-ca-file": "x" }).join(),
    /--peer-trusted-ca-file has no effect with --peer-auto-tls/,
  );
  const mixed = resolveConfig(
    new Map([
      ["cert-file", "c"],
      ["key-file", "k"],
    ]),
  );
  assert.match(mixed.warnings.join(), /the scheme of http:\/\/localhost:2379 is http/);
});

test("config: --backup-location enables backups, and their periods have defaults", () => {
  assert.equal(resolve({}).backup, undefined);
  assert.deepEqual(resolve({ "backup-location": "/b" }).backup, {
    location: "/b",
    periodMs: 900_000,
    isPeriodBySize: true,
    retentionMs: 86_400_000,
    logPeriodMs: 10_000,
  });
  const other = resolve({ "backup-location": "/b", "backup-period": "1h30m" });
  assert.equal(other.backup?.periodMs, 5_400_000);
  for (const name of ["backup-period", "backup-retention", "backup-log-period"]) {
    assert.match(refusal({ "backup-location": "/b", [name]: "0s" }), new RegExp(name));
  }
});

test("config: the backend batch interval and limit default to 0 and can be set", () => {
  const { flags } = resolve({});
  assert.deepEqual([flags["backend-batch-interval"], flags["backend-batch-limit"]], [0, 0]);
  const told = resolve({ "backend-batch-limit": "500", "backend-batch-interval": "0.1s" });
  assert.deepEqual(
    [told.flags["backend-batch-interval"], told.flags["backend-batch-limit"]],
    [100, 500],
  );
});

test("config: retention in hours, durations or revisions", () => {
  const retention = (mode: string, text: string): unknown =>
    resolve({ "auto-compaction-mode": mode, "auto-compaction-retention": text }).retention;
  assert.deepEqual(retention("periodic", "2"), { mode: "periodic", periodMs: 7_200_000 });
  assert.deepEqual(retention("periodic", "30m"), { mode: "periodic", periodMs: 1_800_000 });
  assert.deepEqual(retention("revision", "1000"), { mode: "revision", revisions: 1000 });
  assert.deepEqual(retention("space", "2"), { mode: "space", periodMs: 7_200_000 });
  const space = { "auto-compaction-mode": "space" };
  assert.deepEqual(resolve(space).retention, { mode: "space", periodMs: 300_000 });
  assert.match(refusal({ ...space, "auto-compaction-retention": "0" }), /a retention above 0/);
  assert.deepEqual(retention("revision", "0"), { mode: "off" });
  assert.deepEqual(retention("periodic", "0s"), { mode: "off" });
  assert.deepEqual(retention("revision", "1h"), { mode: "revision", revisions: 3.6e12 });
  assert.deepEqual(retention("", "010"), { mode: "periodic", periodMs: 36_000_000 });
  assert.match(refusal({ "auto-compaction-retention": "-1" }), /neither a number nor a duration/);
  assert.match(refusal({ "auto-compaction-mode": "x" }), /unknown auto-compaction-mode "x"/);
});

test("config: values that crash etcd or make it spin → refused, or without effect", () => {
  assert.match(refusal({ "auto-compaction-retention": "-1h" }), /neither a number nor a duration/);
  assert.match(refusal({ "heartbeat-interval": "3689348814741910324" }), /heartbeat-interval/);
  for (const name of ["corrupt-check-time", "downgrade-check-time"]) {
    assert.match(
      warningsOf({ [name]: "-1s" }).join(),
      new RegExp(`--${name} .*(ignored|no effect)`),
    );
  }
  const asRevisions = { "auto-compaction-mode": "revision", "auto-compaction-retention": "5m" };
  assert.match(warningsOf(asRevisions).join(), /use --auto-compaction-mode=periodic/);
});

test("config: every flag at its default → accepted under every --compat", () => {
  for (const compat of ["3.4", "3.5", "3.6", "3.7", "3.8"]) {
    const all = Object.fromEntries(FLAGS.map((flag) => [flag.name, flag.default]));
    assert.deepEqual(resolve({ ...all, compat }).flags, resolve({ compat }).flags);
  }
  assert.match(refusal({ compat: "3.9" }), /choose one of 3\.4, 3\.5, 3\.6, 3\.7, 3\.8/);
});

test("config: a flag without effect → one warning, and none at its default", () => {
  for (const flag of FLAGS.filter(({ ignored }) => ignored !== undefined)) {
    assert.deepEqual(warningsOf({ [flag.name]: otherValue(flag) }), [
      `--${flag.name} has no effect: ${flag.ignored}`,
    ]);
    assert.deepEqual(warningsOf({ [flag.name]: flag.default }), []);
  }
});

test("config: a flag that is unsafe to ignore → refused by name", () => {
  for (const flag of FLAGS.filter(({ unsupported }) => unsupported !== undefined)) {
    const message = refusal({ [flag.name]: otherValue(flag) });
    assert.match(message, new RegExp(`^--${flag.name} is not supported: `));
  }
});

test("config: an experimental spelling → the current flag and one warning, under every --compat", () => {
  for (const flag of FLAGS.filter(({ replacedBy }) => replacedBy !== undefined)) {
    const [value, current] = [otherValue(flag), flag.replacedBy ?? ""];
    for (const compat of ["3.4", "3.7"]) {
      const given = { [flag.name]: value, compat };
      assert.deepEqual(resolve(given).flags, resolve({ [current]: value, compat }).flags);
      assert.equal(warningsOf(given).length, 1, flag.name);
    }
  }
  const both = { "experimental-max-learners": "2", "max-learners": "3" };
  assert.equal(resolve(both).flags["max-learners"], 3);
  assert.match(warningsOf(both).join(), /is ignored because --max-learners is also set/);
});

test("config: zero and small values are adjusted as in etcd", () => {
  const cases = [
    ["snapshot-count", "0", 10_000],
    ["snapshot-catchup-entries", "0", 5000],
    ["max-concurrent-streams", "0", 4_294_967_295],
    ["compaction-batch-limit", "0", 1000],
    ["compaction-batch-limit", "-1", 1000],
    ["compaction-sleep-interval", "0", 1],
    ["watch-progress-notify-interval", "0", 600_000],
    ["watch-progress-notify-interval", "-1s", 600_000],
    ["watch-progress-notify-interval", "1ms", 100],
    ["warning-unary-request-duration", "0", 300],
    ["warning-apply-duration", "0", 0],
    ["raft-read-timeout", "0", 5000],
    ["raft-write-timeout", "1s", 5000],
    ["self-signed-cert-validity", "0", 1],
    ["backend-batch-limit", "-1", 0],
    ["max-txn-ops", "0", 0],
    ["max-wals", "0", 0],
    ["max-learners", "0", 0],
    ["quota-backend-bytes", "-1", -1],
    ["quota-backend-bytes", "9223372036854775807", Number.MAX_SAFE_INTEGER],
  ] as const;
  for (const [name, text, wanted] of cases) {
    assert.equal(resolve({ [name]: text }).flags[name], wanted, `--${name}=${text}`);
  }
  const keepalive = (interval: string, timeout: string): number[] => {
    const given = { "grpc-keepalive-interval": interval, "grpc-keepalive-timeout": timeout };
    const { timeMs, timeoutMs } = resolve(given).keepalive;
    return [timeMs, timeoutMs];
  };
  assert.deepEqual(keepalive("0", "1s"), [7_200_000, 20_000]);
  assert.deepEqual(keepalive("3s", "0"), [7_200_000, 20_000]);
  assert.deepEqual(keepalive("1ms", "2s"), [1000, 2000]);
  assert.equal(resolve({ "grpc-keepalive-min-time": "0" }).keepalive.minTimeMs, 300_000);
});

test("config: --leader-priority may be 0, and at most 1000", () => {
  assert.equal(resolve({ "leader-priority": "0" }).flags["leader-priority"], 0);
  assert.throws(() => resolve({ "leader-priority": "1001" }), /must be at most 1000/);
});

test("config: log rotation → its settings, or an error that names the mistake", () => {
  const on = { "enable-log-rotation": "true", "log-outputs": "stderr,a.log" };
  const json = (text: string) => ({ ...on, "log-rotation-config-json": text });
  assert.equal(resolve({ "log-outputs": "a.log" }).log.rotation, undefined);
  assert.equal(resolve(on).log.rotation?.sizeBytesMax, 100 * 2 ** 20);
  assert.deepEqual(resolve(json('{"MaxSize":1,"maxage":2,"compress":true,"x":1}')).log.rotation, {
    sizeBytesMax: 2 ** 20,
    ageMsMax: 172_800_000,
    backupsMax: 0,
    isLocalTime: false,
    isCompressed: true,
  });
  assert.match(refusal(json("{")), /^improperly formatted log rotation config/);
  assert.match(refusal(json('{"maxsize":"1"}')), /"maxsize" must be a non-negative number/);
  assert.match(refusal({ ...on, "log-outputs": "stderr" }), /requires a single file path/);
});

test("config: feature gates and log options are checked by name", () => {
  assert.equal(refusal({ "feature-gates": "CompactHashCheck=true,LeaseCheckpoint=false" }), "");
  assert.match(warningsOf({ "feature-gates": "Later=true" }).join(), /feature gate: Later; it is/);
  assert.match(refusal({ "feature-gates": "AllBeta" }), /missing bool value/);
  assert.match(refusal({ "feature-gates": "AllBeta=maybe" }), /invalid value/);
  assert.match(refusal({ "log-level": "loud" }), /unrecognized level "loud"/);
  assert.match(refusal({ "log-format": "xml" }), /unknown log format/);
  assert.match(refusal({ "log-outputs": "default,x" }), /multi logoutput/);
  assert.match(refusal({ logger: "logrus" }), /unknown logger option "logrus"/);
  assert.equal(refusal({ logger: "capnslog" }), "");
  assert.equal(resolve({ "log-level": "WARNING" }).log.level, "warn");
  assert.equal(refusal({ "v2-deprecation": "gone", force: "true" }), "");
});

test("config: an http URL beside the cluster secret → the warning names the secret's flag", () => {
  const url = "http://127.0.0.1:2379";
  const urls = { "listen-client-urls": url, "advertise-client-urls": url };
  const text = warningsOf({ "cluster-secret-file": "secret", ...urls }).join();
  assert.match(text, /without TLS, and --cluster-secret-file does not protect it; .* https/);
  assert.doesNotMatch(text, /client-cert-auth/);
});

test("config: --zone is any text of up to 255 characters", () => {
  const zoneOf = (zone: string) => resolveConfig(new Map([["zone", zone]])).config.flags.zone;
  assert.equal(zoneOf("z".repeat(255)).length, 255);
  assert.throws(() => zoneOf("z".repeat(256)), /--zone must be at most 255 characters/);
});

test("config: a path through the parent directory, however written → is made absolute", () => {
  for (const path of ["../data", "./../data", ".."]) {
    assert.equal(resolve({ "data-dir": path }).dataDirectory, join(process.cwd(), path));
  }
  assert.equal(resolve({ "data-dir": "..data" }).dataDirectory, "..data");
});

test("config: an http metrics URL beside the cluster secret → a warning only if other hosts reach it", () => {
  const warned = (url: string) =>
    warningsOf({ "cluster-secret-file": "secret", "listen-metrics-urls": url }).join();
  assert.doesNotMatch(warned("http://127.0.0.1:2381"), /without TLS/);
  assert.match(warned("http://0.0.0.0:2381"), /without TLS/);
});

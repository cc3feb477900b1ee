import assert from "node:assert/strict";
import { test } from "node:test";
import { readConfigFile } from "./config-file.ts";
import { ConfigError } from "./config-error.ts";
import { NESTED, type Section, Unsupported } from "./config-keys.ts";
import { applyFileRules } from "./file-rules.ts";
import { FLAG_BY_NAME } from "./flag-table.ts";
import { resolveConfig } from "./server-config.ts";

function read(text: string): { settings: Record<string, string>; warned: string[] } {
  const warned: string[] = [];
  const settings = readConfigFile("x.yml", text, (message, key) =>
    warned.push(`${message}: ${key}`),
  );
  return { settings: Object.fromEntries(settings), warned };
}

test("config file: etcd's sample keys, nested ones too, become settings", () => {
  const { settings, warned } = read(`
# a comment
name: 'm1'
data-dir: /data
snapshot-count: 10000
heartbeat-interval: 100
quota-backend-bytes: 0
listen-client-urls: http://127.0.0.1:1,https://127.0.0.1:2
advertise-client-urls: [http://a:1, http://b:1]
wal-dir:
pre-vote: true
auto-compaction-retention: "1"
auto-compaction-mode: periodic
grpc-keepalive-min-time: 5000000000
watch-progress-notify-interval: 5s
log-outputs: [stderr]
feature-gates: CompactHashCheck=true
client-transport-security:
  cert-file: c.pem
  key-file: k.pem
  client-cert-auth: true
  auto-tls: false
  allowed-hostname: [a, b]
peer-transport-security:
  trusted-ca-file: p.pem
socket-options:
  reuse-port: true
`);
  assert.deepEqual(warned, []);
  assert.deepEqual(settings, {
    name: "m1",
    "data-dir": "/data",
    "snapshot-count": "10000",
    "heartbeat-interval": "100",
    "quota-backend-bytes": "0",
    "listen-client-urls": "http://127.0.0.1:1,https://127.0.0.1:2",
    "advertise-client-urls": "http://a:1,http://b:1",
    "pre-vote": "true",
    "auto-compaction-retention": "1",
    "auto-compaction-mode": "periodic",
    "grpc-keepalive-min-time": "5000000000ns",
    "watch-progress-notify-interval": "5s",
    "log-outputs": "stderr",
    "feature-gates": "CompactHashCheck=true",
    "cert-file": "c.pem",
    "key-file": "k.pem",
    "client-cert-auth": "true",
    "auto-tls": "false",
    "client-cert-allowed-hostname": "a,b",
    "peer-trusted-ca-file": "p.pem",
    "socket-reuse-port": "true",
  });
  const { config } = resolveConfig(new Map(Object.entries(settings)));
  assert.equal(config.keepalive.minTimeMs, 5000);
  assert.deepEqual(config.retention, { mode: "periodic", periodMs: 3_600_000 });
});

test("config file: keys without a value → the defaults, as etcd", () => {
  const names = ["initial-cluster-token", "log-level", "auto-compaction-mode", "pre-vote"];
  const text = names.map((name) => `${name}:\n`).join("");
  assert.deepEqual(read(`${text}client-transport-security:\n  cert-file:\n`).settings, {});
  assert.deepEqual(read('{"name": null, "logger": ""}').settings, { logger: "" });
});

// Regression: the start failed on enable-pprof and on keys of older etcd versions.
test("config file: etcd's sample file is accepted; removed keys are ignored with a warning", () => {
  const { settings } = read(`
name: 'default'
data-dir:
snapshot-count: 10000
listen-peer-urls: http://localhost:2380
listen-client-urls: http://localhost:2379
advertise-client-urls: http://localhost:2379
cors:
discovery:
discovery-fallback: 'proxy'
discovery-proxy:
initial-cluster-state: 'new'
strict-reconfig-check: false
enable-v2: true
enable-pprof: true
proxy: 'off'
proxy-failure-wait: 5000
client-transport-security:
  cert-file:
  client-cert-auth: false
log-outputs: [stderr]
auto-compaction-retention: "1"
cipher-suites: [
  TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
  TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384
]
tls-min-version: 'TLS1.2'
`);
  const given = new Map(Object.entries(settings));
  const told: string[] = [];
  applyFileRules(given, (_, key) => void told.push(key));
  assert.deepEqual(told, ["proxy", "proxy-failure-wait"]);
  assert.equal(resolveConfig(given).config.name, "default");
});

// Regression: each of these was rejected, although etcd accepts it.
test("config file: yes, no, on and off are booleans for bool keys and strings otherwise, as in etcd", () => {
  const text = "pre-vote: yes\nauto-tls: off\nname: no\nlog-outputs: [on]\nmax-wals: 010\n";
  assert.deepEqual(read(text).settings, {
    ...{ "pre-vote": "true", "auto-tls": "false", name: "no", "log-outputs": "on" },
    "max-wals": "8",
  });
  assert.throws(() => read("pre-vote: 'yes'\n"), /"pre-vote" must be true or false/);
});

test("config file: a duplicate key → the last value wins, as in etcd, with a warning", () => {
  const tls = "client-transport-security:\n";
  const { settings, warned } = read(
    `name: a\n${tls}  cert-file: c\n${tls}  key-file: k\nname: b\n`,
  );
  assert.deepEqual(settings, { name: "b", "key-file": "k" });
  assert.deepEqual(warned, [
    "x.yml:1:1: duplicate key; the later value is used: name",
    "x.yml:2:1: duplicate key; the later value is used: client-transport-security",
  ]);
});

test("config file: a flag's key after a second --- → refused, unless nothing is lost", () => {
  for (const rest of [
    "---\nbackup-location: /b",
    "---\nclient-transport-security: {client-cert-auth: true}",
    "---\n---\nname: b",
    "...\n<<: {client-cert-auth: true}",
  ])
    assert.throws(
      () => read(`---\nname: a\n${rest}\n`),
      /x\.yml:\d:\d+: .* remove the "---"/,
      rest,
    );
  for (const rest of ["", "# the end\n", "---\n", "name: a\n", "debug: true\n"])
    assert.deepEqual(read(`name: a\n---\n${rest}`), { settings: { name: "a" }, warned: [] });
  assert.deepEqual(read("name: a\n---\nkind: b\n").warned, [
    "x.yml:3:1: unknown key in the configuration file, ignored: kind",
  ]);
});

test("config file: a duplicate key of one of Holdfast's lists → both values count", () => {
  assert.deepEqual(read("backup-encrypt-to: a\nname: m\nbackup-encrypt-to: [b, c]\n"), {
    settings: { "backup-encrypt-to": "a,b,c", name: "m" },
    warned: [],
  });
});

test("config file: an experimental key → the current flag, unless that is set too", () => {
  const learnersMax = (text: string): number => {
    const given = new Map(Object.entries(read(text).settings));
    applyFileRules(given, () => undefined);
    return resolveConfig(given).config.flags["max-learners"];
  };
  assert.equal(learnersMax("experimental-max-learners: 2\n"), 2);
  assert.equal(learnersMax("experimental-max-learners: 2\nmax-learners: 3\n"), 3);
});

test("config file: LF, CRLF or CR line ends, with or without a byte order mark → the same", () => {
  const lines = ["# a comment", "name: a", "client-transport-security:", "  auto-tls: true", ""];
  for (const end of ["\n", "\r\n", "\r"]) {
    for (const mark of ["", "\ufeff"]) {
      assert.deepEqual(read(mark + lines.join(end)).settings, { name: "a", "auto-tls": "true" });
    }
  }
});

test("config file: nested too deeply → an error that says so", () => {
  for (const text of [`name: ${"[".repeat(50_000)}`, `name:\n${"- ".repeat(50_000)}a`]) {
    assert.throws(() => read(text), /^ConfigError: x\.yml.*nested too deeply/);
  }
});

test("config file: listen-client-urls without advertise-client-urls advertises the default URL, as in etcd, with a warning", () => {
  const given = new Map([["listen-client-urls", "http://127.0.0.1:1"]]);
  const told: string[] = [];
  applyFileRules(given, (_, key) => void told.push(key));
  assert.deepEqual(told, ["advertise-client-urls"]);
  assert.deepEqual(resolveConfig(given).config.advertiseClientUrls, ["http://localhost:2379"]);
});

test("config file: JSON is accepted too", () => {
  assert.deepEqual(read('{"name": "j", "max-txn-ops": 7, "auto-tls": true}').settings, {
    name: "j",
    "max-txn-ops": "7",
    "auto-tls": "true",
  });
});

test("config file: empty, or comments alone → no settings", () => {
  assert.deepEqual(read("").settings, {});
  assert.deepEqual(read("# nothing\n").settings, {});
});

test("config file: unknown keys are reported with their name and position", () => {
  const { warned } = read(
    "nmae: x\nclient-transport-security:\n  cert: y\nconfig-file: z\ndiscovery-fallback: proxy\n",
  );
  assert.deepEqual(warned, [
    "x.yml:1:1: unknown key in the configuration file, ignored: nmae",
    "x.yml:3:3: unknown key in the configuration file, ignored: client-transport-security.cert",
    "x.yml:4:1: as in etcd, this flag has no effect in a file: config-file",
    "x.yml:5:1: as in etcd, this flag has no effect in a file: discovery-fallback",
  ]);
});

test("config file: a small duration without a unit is an error for Holdfast's keys, and a warning for etcd's", () => {
  for (const line of ["backup-retention: 86400", "backup-period: 900000", "dead-after: 60"]) {
    assert.throws(() => read(line), /x\.yml:1:1: "[a-z-]+" is too short: .* nanoseconds/, line);
  }
  const { settings, warned } = read("grpc-keepalive-timeout: 20\n");
  assert.deepEqual(settings, { "grpc-keepalive-timeout": "20ns" });
  assert.match(warned.join(), /^x\.yml:1:1: .* nanoseconds; .*"20s": grpc-keepalive-timeout$/);

  assert.deepEqual(read("backup-retention: 86400000000000").settings, {
    "backup-retention": "86400000000000ns",
  });
  const plausible = "backup-period: 900000000000\nbackup-log-period: 50ms\ncorrupt-check-time: 0\n";
  assert.deepEqual(read(`${plausible}compaction-sleep-interval: 10000000\n`).warned, []);
});

test("config file: errors give the line and column", () => {
  const refused = (text: string, pattern: RegExp): void =>
    assert.throws(
      () => read(text),
      (error) => error instanceof ConfigError && pattern.test(error.message),
      text,
    );
  refused("name: a\n  b: : c\n", /^x\.yml:[12]:\d+: /);
  refused('{"name": "a",\n "max-wals": }x', /^x\.yml:2:\d+: /);
  refused("- a\n- b\n", /^x\.yml:1:1: expected a mapping/);
  refused("\nmax-wals: many\n", /^x\.yml:2:1: "max-wals" must be a non-negative integer/);
  refused("pre-vote: [true]\n", /"pre-vote" must be true or false/);
  refused("grpc-keepalive-timeout: 1.5\n", /must be nanoseconds, or a string such as "5s"/);
  refused("client-transport-security: yes\n", /"client-transport-security" must be a mapping/);
  refused("name: {a: b}\n", /"name" must be a string/);
});

test("config file: bytes that were not UTF-8 → ignored in a comment, refused in a value", () => {
  assert.deepEqual(read("# Z\ufffdrich\nname: a\n").settings, { name: "a" });
  assert.throws(
    () => read("data-dir: /z\ufffdrich\n"),
    /x.yml:1:1: .*"data-dir" is not valid UTF-8/,
  );
});

test("config file: a no-break space, as pasted from a web page → the error names it", () => {
  assert.throws(() => read("name:\u00a0a\ndata-dir: d\n"), /x.yml:1:1: .*no-break space/);
});

test("readConfigFile: etcd's discovery-config → the discovery flags", () => {
  const text = "discovery-config: {token: t, client: {endpoints: [a, b], auth: {username: u}}}";
  const flat = "discovery-token: t\ndiscovery-endpoints: a,b\ndiscovery-user: u";
  const read = (yaml: string) => readConfigFile("x.yml", yaml, (warning) => assert.fail(warning));
  assert.deepEqual(read(text), read(flat));
});

test("config file: aliases, merges, tags, any case and Go's field names take effect, as in etcd", () => {
  const section = "client-transport-security";
  const peers = "peer-transport-security: &tls {client-cert-auth: &on true}\n";
  for (const text of [
    `${peers}${section}: *tls`,
    `${peers}${section}: {<<: *tls}`,
    `%YAML 1.2\n---\n${peers}${section}: {<<: *tls}`,
    `${peers}${section}: {<<: [*tls, {client-cert-auth: false}]}`,
    `${section}: {<<: {client-cert-auth: false}, client-cert-auth: true}`,
    `${section}: {<<: {client-cert-auth: false}, <<: {client-cert-auth: true}}`,
    `${peers}${section}: {client-cert-auth: *on}`,
    `name: &key client-cert-auth\n${section}: {*key : true}`,
    `<<: {${section}: {client-cert-auth: true}}`,
    `Client-Transport-Security: {CLIENT-CERT-AUTH: true}\n${section}: {cert-file: c}`,
    `${section}: {!!binary ${btoa("client-cert-auth")}: !!bool "true"}`,
    `# a comment\u2028${section}: {client-cert-auth: true}`,
    `${section}: {client-cert-auth: false}\nclient-cert-auth: true`,
  ]) {
    const { settings, warned } = read(text);
    assert.deepEqual([settings["client-cert-auth"], warned], ["true", []], text);
  }
  assert.deepEqual(read("name: b\nName: a").settings, { name: "b" });
  assert.deepEqual(read("ClientTLSInfo: {CRLFile: c}").settings, { "client-crl-file": "c" });
  assert.deepEqual(read("<<: {tls-san: a}\ntls-san: b").settings, { "tls-san": "b" });
});

test("config file: a key that would not take effect → refused", () => {
  for (const [text, message] of [
    ["name: a\n<<: {name: b}", /x\.yml:1:1: a later "<<" also sets "name"/],
    ["client-transport-security: {auto-tls: true}\nauto-tls: false", /:2:1: .*different values/],
    ["client-transport-security: {allowed-cn: [a]}", /allowed-cn" is not supported/],
    ["peer-transport-security: {allowed-cn: ['a, b']}", /has a comma/],
    ["HostWhitelist: {a: {}}", /use "host-whitelist"/],
    ["<<: a", /"<<" takes another mapping/],
    ["&a {<<: *a}", /"<<" takes another mapping/],
    ["name: *a", /^ConfigError: x\.yml: Unresolved alias/],
  ] as const)
    assert.throws(() => read(text), message, text);
  assert.deepEqual(read("client-transport-security: {allowed-cn: []}").settings, {});
});

test("config file: every key of a section names a flag", () => {
  const check = (section: Section): void => {
    for (const [key, meaning] of Object.entries(section)) {
      assert.equal(key, key.toLowerCase());
      if (typeof meaning === "string") assert.ok(FLAG_BY_NAME.has(meaning), meaning);
      else if (!(meaning instanceof Unsupported)) check(meaning);
    }
  };
  check({ ...NESTED, ...Object.fromEntries(FLAG_BY_NAME.keys().map((name) => [name, name])) });
});

test("config file: a 64-bit integer → all its digits", () => {
  const max = "9223372036854775807";
  const { settings } = read(`quota-backend-bytes: ${max}\ngrpc-keepalive-interval: ${max}`);
  assert.deepEqual(settings, { "quota-backend-bytes": max, "grpc-keepalive-interval": `${max}ns` });
});

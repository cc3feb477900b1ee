import assert from "node:assert/strict";
import { test } from "node:test";
import { FlagError, variableOf } from "#cli";
import { readCommandLine, readEnvironment, type Settings } from "./command-line.ts";
import { ConfigError } from "./config-error.ts";
import { FLAGS, isOwn } from "./flag-table.ts";
import { readBool, readDurationMs, readInteger, readList } from "./flag-value.ts";
import { parseFlags } from "./parse-flags.ts";

function read(...parts: string[]): Record<string, string> {
  return Object.fromEntries(readCommandLine(parts).settings);
}

test("readCommandLine: accepts every flag syntax of Go's flag package", () => {
  assert.deepEqual(read("--name", "a", "-data-dir=d", "--wal-dir=", "-snapshot-count", "7"), {
    name: "a",
    "data-dir": "d",
    "wal-dir": "",
    "snapshot-count": "7",
  });
  assert.deepEqual(read("--auto-tls", "--pre-vote=false", "--client-cert-auth=T"), {
    "auto-tls": "true",
    "pre-vote": "false",
    "client-cert-auth": "T",
  });
  assert.deepEqual(read("--name=a=b", "--name", "-x"), { name: "-x" }, "the last one counts");
  assert.deepEqual(read("--quota-backend-bytes=-1", "--"), { "quota-backend-bytes": "-1" });
  assert.equal(readCommandLine(["--name", "a", "-h", "--bogus"]).isHelpWanted, true);
});

test("readCommandLine: invalid syntax is rejected with Go's messages", () => {
  const refused = (...parts: string[]): string => {
    try {
      readCommandLine(parts);
    } catch (error) {
      if (error instanceof FlagError) return error.message;
      if (error instanceof ConfigError) return `config: ${error.message}`;
      throw error;
    }
    return "";
  };
  assert.equal(refused("--bogus"), "flag provided but not defined: -bogus");
  assert.equal(refused("--name"), "flag needs an argument: -name");
  assert.equal(refused("---name"), "bad flag syntax: ---name");
  assert.equal(refused("--=x"), "bad flag syntax: --=x");
  assert.equal(
    refused("--heartbeat-interval=x"),
    'invalid value "x" for flag -heartbeat-interval: parse error; expected a whole number, 0 or more',
  );
  assert.equal(
    refused("--auto-tls=maybe"),
    'invalid boolean value "maybe" for flag -auto-tls: parse error; expected true or false',
  );
  assert.equal(
    refused("--max-wals", "-1"),
    'invalid value "-1" for flag -max-wals: parse error; expected a whole number, 0 or more',
  );
  assert.match(refused("--auto-tls", "true"), /^config: 'true' is not a valid flag/);
  assert.match(refused("gateway", "start"), /^config: 'etcd gateway' is not available.* balancer/);
  assert.match(refused("grpc-proxy", "start"), /is not available.* run etcd's own in front/);
  assert.match(refused("restore", "x"), /^config: 'holdfast restore' is not available/);
  assert.match(refused("extra"), /^config: 'extra' is not a valid flag/);
});

// Regression: `holdfast --compat 3.4 ctl get a` reported that ctl was not available yet.
test("readCommandLine: a subcommand after flags → error that it must be the first word", () => {
  for (const verb of ["ctl", "dev", "disaster", "health", "utl"]) {
    const message = new RegExp(`^'${verb}' must be the first word: type 'holdfast ${verb}'`);
    assert.throws(() => readCommandLine(["--compat", "3.4", verb, "get", "a"]), { message });
  }
});

test("readEnvironment: variables set flags, a conflict with a flag is fatal, unknown ones warn", () => {
  const warned: string[] = [];
  const apply = (environment: Record<string, string>, settings: Settings): Settings => {
    readEnvironment(environment, settings, (message, key) => warned.push(`${message} ${key}`));
    return settings;
  };
  assert.equal(variableOf("ETCD", "listen-peer-urls"), "ETCD_LISTEN_PEER_URLS");
  const settings = apply({ ETCD_NAME: "a", ETCD_DATA_DIR: "", HOME: "/" }, new Map());
  assert.deepEqual([...settings], [["name", "a"]]);
  assert.throws(
    () => apply({ ETCD_NAME: "" }, new Map([["name", "b"]])),
    /conflicting environment variable "ETCD_NAME" is shadowed by corresponding command-line flag/,
  );
  assert.throws(
    () => apply({ ETCD_MAX_WALS: "x" }, new Map()),
    /invalid value "x" for ETCD_MAX_WALS/,
  );
  assert.deepEqual(warned, []);
  apply({ ETCD_BOGUS: "1", ETCD_VERSION: "v3", ETCD_UNSUPPORTED_ARCH: "arm" }, new Map());
  assert.deepEqual(warned, [
    "unrecognized environment variable ETCD_BOGUS",
    "cannot set special environment variable ETCD_VERSION",
  ]);
});

test("flag values: durations, bools, integers and lists as Go reads them", () => {
  const durations: [string, number | undefined][] = [
    ["5s", 5000],
    ["1h30m", 5_400_000],
    ["-1.5ms", -1.5],
    ["0", 0],
    ["2us", 0.002],
    [".5s", 500],
    ["100", undefined],
    ["", undefined],
    ["5 s", undefined],
    ["1d", undefined],
    ["99999999999h", undefined],
  ];
  for (const [text, ms] of durations) assert.equal(readDurationMs(text), ms, text);
  assert.deepEqual(["1", "t", "TRUE", "0", "False", "yes", ""].map(readBool), [
    true,
    true,
    true,
    false,
    false,
    undefined,
    undefined,
  ]);
  assert.deepEqual(["10", "-3", "0x10", "1_000", "1.5", "", "1e3"].map(readInteger), [
    10,
    -3,
    16,
    1000,
    undefined,
    undefined,
    undefined,
  ]);
  assert.deepEqual(readList("b, a,,b"), ["b", "a"]);
});

test("readInteger: a leading zero means octal, as in Go, but 09 is read as decimal", () => {
  const texts = ["010", "-010", "0_10", "0o10", "0", "00", "09"];
  assert.deepEqual(texts.map(readInteger), [8, -8, 8, 8, 0, 0, 9]);
});

// Regression: a variable left in a unit file from an older etcd failed the start with exit code 2,
// after which systemd does not restart the service.
test("readEnvironment: variables of older etcd versions → reported as unknown, whatever their value", () => {
  const older = { ETCD_PROXY: "off", ETCD_DEBUG: "x" };
  const experimental = { ETCD_EXPERIMENTAL_MAX_LEARNERS: "2" };
  const read = (environment: Record<string, string>): [string[], string[]] => {
    const warned: string[] = [];
    const settings: Settings = new Map();
    readEnvironment(environment, settings, (_, variable) => warned.push(variable));
    return [warned, [...settings.keys()]];
  };
  assert.deepEqual(read(older), [Object.keys(older).sort(), []]);
  assert.deepEqual(read(experimental), [[], ["experimental-max-learners"]]);
  const { ETCD_DEBUG: _, ...valid } = older;
  const [warned, names] = read({ ...valid, ...experimental, ETCD_COMPAT: "3.5" });
  assert.deepEqual(warned, []);
  assert.deepEqual(names, ["compat", "experimental-max-learners", "proxy"]);
});

test("readEnvironment: a value that ends with a carriage return → kept, with a warning", () => {
  const warned: string[] = [];
  const settings: Settings = new Map();
  const environment = { ETCD_DATA_DIR: "/data\r", ETCD_NAME: "a" };
  readEnvironment(environment, settings, (message, key) => warned.push(`${key}: ${message}`));
  assert.equal(settings.get("data-dir"), "/data\r");
  assert.equal(warned.length, 1);
  assert.match(warned[0] ?? "", /^ETCD_DATA_DIR: .*carriage return.*LF line ends/);
});

test("readEnvironment: quotes, a comment or a space from an environment file → kept, with a warning", () => {
  const warningOf = (value: string): string => {
    const warned: string[] = [];
    const settings: Settings = new Map();
    readEnvironment({ ETCD_DATA_DIR: value }, settings, (message) => warned.push(message));
    assert.equal(settings.get("data-dir"), value);
    return warned.join();
  };
  assert.match(warningOf('"/data"'), /has quotes/);
  assert.match(warningOf("/data  # the SSD"), /has a comment/);
  assert.match(warningOf("/data "), /ends with a space/);
  assert.match(warningOf("/data\rETCD_NAME=a"), /carriage return/);
  assert.equal(warningOf("/my data#1"), "");
});

const flagsOf = (...parts: string[]) => parseFlags(readCommandLine(parts).settings, []).flags;

test("readCommandLine: a repeated list of Holdfast's grows, and one of etcd's is replaced", () => {
  const own = FLAGS.filter((flag) => flag.kind === "list" && isOwn(flag)).map(({ name }) => name);
  for (const name of [...own, "tls-san"]) {
    assert.deepEqual(read(`--${name}=a`, `--${name}=b,c`), { [name]: "a,b,c" });
  }
  assert.deepEqual(read("--cors=a", "--cors=b"), { cors: "b" });
});

test("readCommandLine: a repeated location overrides the earlier one, with a warning", () => {
  const line = readCommandLine(["--backup-location=/a", "--backup-location=s3://b"]);
  assert.equal(line.settings.get("backup-location"), "s3://b");
  assert.match(line.warnings.join(), /^--backup-location takes one value .* the last one is used$/);
  const quiet = ["--zone=a", "--zone=a", "--name=a", "--name=b", "--size=3", "--size=5"];
  assert.deepEqual(readCommandLine(quiet).warnings, []);
});

test("server flags: Holdfast's durations take days, and etcd's only what etcd takes", () => {
  const flags = flagsOf("--backup-period=1d", "--dead-after=2d12h", "--audit-log-maxage=30d");
  assert.equal(flags["backup-period"], 24 * 3_600_000);
  assert.equal(flags["dead-after"], 60 * 3_600_000);
  assert.equal(flags["audit-log-maxage"], 30);
  assert.throws(() => flagsOf("--grpc-keepalive-interval=1d"), /unit \(ms, s, m or h\)/);
});

test("server flags: a URL or a quoted value for a path that the member creates is refused", () => {
  assert.throws(() => flagsOf("--witness-dir", "--zone=a"), /its value is missing/);
  assert.throws(() => flagsOf("--witness-dir=nfs://host/w"), /--witness-dir takes a local path/);
  assert.throws(() => flagsOf('--audit-log="/var/log/a"'), /--audit-log .* remove the quotes/);
});

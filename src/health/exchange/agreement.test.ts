import assert from "node:assert/strict";
import { test } from "node:test";
import { agreementFindings } from "./agreement.ts";

/** Hosts a, b, c and so on, each with its value and the minutes since it changed: "x:5". */
function compare(layout: string): string[] {
  const hosts = layout.split(" ").map((word, at) => {
    const [value = "", minutes] = word.split(":");
    const settings: Record<string, string> = value === "-" ? {} : { "--flag": value };
    return { name: "abcde".charAt(at), settings, unchangedSeconds: 60 * Number(minutes) };
  });
  return agreementFindings(hosts).map(({ state, problem }) => `${state}: ${problem}`);
}

test("agreement: equal values, or a host that does not know the setting → no finding", () => {
  assert.deepEqual([compare("x:1 x:90 x:90"), compare("-:1 x:90 x:90")], [[], []]);
});

test("agreement: the hosts that changed last have the new value → in progress, for ten minutes", () => {
  assert.deepEqual(compare("y:1 x:90 x:90"), [
    "settings-changing: a change of --flag is in progress: it differs between (b, c) and (a)",
  ]);
  assert.match(compare("y:15 y:9 x:90").join(), /^settings-changing/);
  assert.deepEqual(compare("y:20 y:10 x:90"), [
    "settings-differ: --flag differs between (a, b) and (c)",
  ]);
});

test("agreement: a host restarts and keeps its value → the difference does not look like a change", () => {
  assert.equal(compare("x:1 x:90 y:60")[0]?.split(":")[0], "settings-differ");
});

test("agreement: a host restarts with the secret file of an earlier step → it is the one to update", () => {
  const steps = [
    { current: "a" },
    { current: "a", next: "b" },
    { current: "b", previous: "a" },
    { current: "b" },
  ];
  const hostAt = (step: number, name: string, unchangedSeconds: number) => {
    const settings = { "--cluster-secret-file": `${step}` };
    return { name, settings, secrets: steps[step], unchangedSeconds };
  };
  for (const step of [0, 1, 2]) {
    const [found] = agreementFindings([hostAt(step, "old", 1), hostAt(step + 1, "new", 9_000)]);
    assert.match(found?.action ?? "", /^the file of old is from an earlier step/);
  }
});

test("agreement: automatic compaction differs → the flag that differs is named", () => {
  const [MODE, RETENTION] = ["--auto-compaction-mode", "--auto-compaction-retention"];
  const named = (...all: Record<string, string>[]): unknown[] =>
    agreementFindings(
      all.map((settings, at) => ({ name: `h${at}`, settings, unchangedSeconds: 9_000 })),
    ).map(({ parameters }) => parameters?.["setting"]);
  const own = { [MODE]: "space", [RETENTION]: "space 5m" };
  assert.deepEqual(named(own, { [MODE]: "periodic", [RETENTION]: "off" }), [MODE]);
  assert.deepEqual(named(own, { [MODE]: "space", [RETENTION]: "space 1h" }), [RETENTION]);
  // 0.9.0 reports one fingerprint for both flags.
  assert.deepEqual(named(own, { [RETENTION]: "off" }), [`${MODE} or ${RETENTION}`]);
  assert.deepEqual(named(own, { [RETENTION]: "space 5m" }), []);
});

/** Generated configuration files mean the same to Holdfast as to etcd's own decoder. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Prng } from "#base";
import { readConfigFile } from "../../../src/programs/server/config/config-file.ts";
import { FLAG_BY_NAME, type Flag } from "../../../src/programs/server/config/flag-table.ts";
import { readValue } from "../../../src/programs/server/config/flag-value.ts";
import { goProgram } from "../../support/harness/go-program.ts";
import { numberFromEnv, run, temporaryDirectory } from "../../support/harness/process.ts";

interface Keys {
  readonly [key: string]: readonly string[] | Keys;
}

const STRINGS = [
  "a",
  "'it''s'",
  '"b\\x41\\u00e9\\n"',
  "!!str 5",
  "!!binary Yw==",
  "! d",
  "~",
  '""',
  "2001-01-01",
  "e f",
  '"g\n h"',
  "!own i",
];
const BOOLEANS = ["true", "false", "yes", "No", "ON", "n", "TRUE", '!!bool "true"', "null"];
const NUMBERS = [
  "7",
  "0x1F",
  "017",
  "0o17",
  "0b101",
  "1_000",
  "+8",
  "1e3",
  "9.0",
  "08",
  '!!int "6"',
  "!!float 4",
];
const SECURITY = { "cert-file": STRINGS, "client-cert-auth": BOOLEANS };
const FILE: Keys = {
  "initial-cluster-token": STRINGS,
  "max-txn-ops": NUMBERS,
  "pre-vote": BOOLEANS,
  "grpc-keepalive-timeout": ["5000000000", "2e9", "3_000_000_000", "0x40000000"],
  "socket-options": { "reuse-port": BOOLEANS },
  "client-transport-security": SECURITY,
  "peer-transport-security": { ...SECURITY, "allowed-cn": ["[a]", "[a, 'b']", "!!seq [!!str c]"] },
  ClientTLSInfo: { CRLFile: STRINGS },
  PeerTLSInfo: { CRLFile: STRINGS },
  unknown: STRINGS,
};

/** Writes a file in a random mix of styles, with anchors, merges and repeated keys. */
function generate(prng: Prng): string {
  const anchors = new Map<object, string[]>();
  let count = 0;
  const anchored = (kind: object, write: () => string): string => {
    const known = anchors.get(kind) ?? [];
    if (known.length > 0 && prng.chance(0.4)) return `*${prng.pick(known)} `;
    const text = write();
    if (prng.chance(0.5)) return text;
    count += 1;
    anchors.set(kind, [...(anchors.get(kind) ?? []), `a${count}`]);
    return `&a${count} ${text}`;
  };
  const spell = (key: string): string => {
    const cased = prng.pick([
      key,
      key,
      key,
      key,
      key.toUpperCase(),
      key.toLowerCase(),
      key.replace("s", "ſ"),
    ]);
    return prng.pick([
      cased,
      cased,
      cased,
      `"${cased}"`,
      `!!str ${cased}`,
      `!!binary ${Buffer.from(cased).toString("base64")}`,
    ]);
  };
  const scalar = (choices: readonly string[], indent: string | undefined): string => {
    if (choices === STRINGS && indent !== undefined && prng.chance(0.2))
      return `${prng.pick(["|-", ">-"])}\n${indent}  j\n${indent}  k`;
    return prng.pick(choices).replace("\n", `\n${" ".repeat(12)}`);
  };
  /** `indent` is undefined inside a flow collection. */
  const mapping = (keys: Keys, indent: string | undefined, depth: number): string => {
    const own = indent === undefined || prng.chance(0.3) ? undefined : indent;
    const inner = own === undefined ? undefined : `${own}  `;
    const nested = (of: Keys, at: string | undefined) =>
      anchored(of, () => mapping(of, at, depth + 1));
    const entries = Array.from({ length: 1 + prng.below(depth === 0 ? 6 : 2) }, () => {
      if (depth < 3 && prng.chance(0.2)) {
        if (prng.chance(0.6)) return `<<: ${nested(keys, inner)}`;
        return `<<: [${nested(keys, undefined)}, ${nested(keys, undefined)}]`;
      }
      const [key, of] = prng.pick(Object.entries(keys));
      const value = Array.isArray(of)
        ? anchored(of, () => scalar(of, own))
        : nested(of as Keys, inner);
      return own !== undefined && prng.chance(0.1)
        ? `? ${spell(key)}\n${own}: ${value}`
        : `${spell(key)}: ${value}`;
    });
    return own === undefined
      ? `{${entries.join(", ")}}`
      : entries.map((one) => `\n${own}${one}`).join("");
  };
  const json = (keys: Keys): object =>
    Object.fromEntries(
      Object.entries(keys)
        .filter(() => prng.chance(0.6))
        .map(([key, of]) => {
          const name = prng.chance(0.3) ? key.toUpperCase() : key;
          if (!Array.isArray(of)) return [name, json(of as Keys)];
          if (of === STRINGS) return [name, prng.pick(["a", 'é"\t', null])];
          return [name, of === BOOLEANS ? prng.chance(0.5) : key === "allowed-cn" ? ["a"] : 2e9];
        }),
    );
  const start = prng.pick(["", "", "--- ", "%YAML 1.1\n--- ", "# a comment\n", "\ufeff"]);
  const text = prng.chance(0.1)
    ? JSON.stringify(json(FILE), null, prng.pick(["", "\t", "  "]))
    : `${start}${mapping(FILE, "", 0)}\n${prng.pick(["", "", "", "...\n", "---\n", "---\nother: 1\n", "---\npre-vote: false\n"])}`;
  return text.replaceAll("\n", prng.pick(["\n", "\n", "\r\n", "\r", "\u0085"]));
}

/** The first two have sections, and the last takes Go functions. */
const NOT_FLAGS = ["discovery-config", "socket-options", "grpc-additional-server-options"];

test("config file: generated YAML and JSON → the same flags as in etcd, or a refusal", async () => {
  const prng = new Prng(numberFromEnv("SEED", 1));
  const directory = temporaryDirectory("config-files");
  const files = Array.from({ length: 1_000 }, (_, at) => ({
    path: join(directory, `${at}.yaml`),
    text: generate(prng),
  }));
  for (const { path, text } of files) writeFileSync(path, text);
  const etcd = await run(
    await goProgram("config-file", import.meta.dirname),
    files.map(({ path }) => path),
  );
  const [keys, ...results] = etcd.stdout
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
  const unknown = (keys as string[]).filter((key) => !FLAG_BY_NAME.has(key));
  assert.deepEqual(unknown.sort(), NOT_FLAGS.toSorted());

  let compared = 0;
  for (const [at, { path, text }] of files.entries()) {
    if (results[at] === null) continue;
    const shown = text.replaceAll(/\r\n?|\u0085/g, "\n");
    let settings: Map<string, string>;
    try {
      settings = readConfigFile(path, text, () => undefined);
    } catch (error) {
      assert.match(
        String(error),
        /a later "<<" also sets|"pre-vote" would have no effect/,
        `${String(error)}\n${shown}`,
      );
      continue;
    }
    for (const [name, expected] of Object.entries(results[at])) {
      const flag = FLAG_BY_NAME.get(name) as Flag;
      const value = readValue(flag, settings.get(name) ?? flag.default);
      assert.equal(Array.isArray(value) ? value.join() : value, expected, `${name} of\n${shown}`);
    }
    compared += 1;
  }
  assert.ok(compared > files.length / 2, `only ${compared} files were compared`);
});

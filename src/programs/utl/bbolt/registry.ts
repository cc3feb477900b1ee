/** The `bbolt` commands: they inspect a snapshot or an etcd store page by page. */
import { badArgs, switchFlag, textFlag } from "#cli";
import type { UtlCommand, UtlEntry } from "../types.ts";
import { FORMATS } from "./print-page.ts";

const HEX = /^([0-9a-fA-F]{2})+$/;

const implementation = () => import("./commands.ts");

/** Defines a `bbolt` command. By default it takes one file and no flags. */
function entry(
  name: string,
  summary: string,
  command: Partial<UtlCommand> & Pick<UtlCommand, "run">,
): UtlEntry {
  return {
    name: `bbolt ${name}`,
    summary,
    load: async () => ({ usage: "<file>", arity: [1, 1], examples: [], flags: [], ...command }),
  };
}

export const BBOLT_COMMANDS: readonly UtlEntry[] = [
  entry("check", "Verifies the integrity of every page of a bbolt file", {
    examples: [{ line: "etcdutl bbolt check snap.db", says: "check a snapshot" }],
    run: async ({ io }, [file = ""]) => (await implementation()).checkBbolt(file, io),
  }),
  entry("info", "Prints the page size", {
    run: async ({ io }, [file = ""]) => (await implementation()).infoBbolt(file, io),
  }),
  entry("buckets", "Lists the buckets", {
    run: async ({ io }, [file = ""]) => (await implementation()).bucketsBbolt(file, io),
  }),
  entry("stats", "Prints page and key counts of the buckets that match a prefix", {
    usage: "<file> [prefix]",
    arity: [1, 2],
    run: async ({ io }, [file = "", prefix = ""]) =>
      (await implementation()).statsBbolt(file, prefix, io),
  }),
  entry("keys", "Lists the keys of a bucket", {
    usage: "[options] <file> <bucket>",
    arity: [2, 2],
    examples: [{ line: "etcdutl bbolt keys snap.db meta", says: "list the metadata keys" }],
    flags: [{ ...textFlag("format", "auto", `output format: ${FORMATS}`), short: "f" }],
    run: async ({ io }, [file = "", bucket = ""], flags) =>
      (await implementation()).keysBbolt(file, bucket, flags.text("format"), io),
  }),
  entry("get", "Prints the value of a key", {
    usage: "[options] <file> <bucket> <key>",
    arity: [3, 3],
    flags: [
      textFlag("parse-format", "ascii-encoded", "format of <key>: ascii-encoded|hex"),
      textFlag("format", "auto", `output format: ${FORMATS}`),
    ],
    run: async ({ io }, [file = "", bucket = "", text = ""], flags) => {
      const key = keyOf(text, flags.text("parse-format"));
      const format = flags.text("format");
      await (await implementation()).getBbolt(file, { bucket, key, format }, io);
    },
  }),
  entry("pages", "Lists the pages with their types", {
    run: async ({ io }, [file = ""]) => (await implementation()).pagesBbolt(file, io),
  }),
  entry("page", "Prints pages as text", {
    usage: "[options] <file> [ids...]",
    arity: [1, Infinity],
    flags: [
      switchFlag("all", "print all pages"),
      textFlag("format-value", "auto", `output format of values: ${FORMATS}`),
    ],
    run: async ({ io }, [file = "", ...ids], flags) => {
      if (flags.on("all") === ids.length > 0) {
        throw badArgs("give page ids, or --all");
      }
      const format = flags.text("format-value");
      await (await implementation()).pageBbolt(file, ids.map(pageIdOf), format, io);
    },
  }),
];

function keyOf(text: string, format: string): Buffer {
  if (format === "ascii-encoded" && text !== "") return Buffer.from(text);
  if (format === "hex" && HEX.test(text)) return Buffer.from(text, "hex");
  throw badArgs(
    `invalid key "${text}" for --parse-format ${format}; the formats are ascii-encoded and hex`,
  );
}

function pageIdOf(text: string): number {
  const id = Number(text);
  if (/^\d+$/.test(text) && Number.isSafeInteger(id)) return id;
  throw badArgs(`invalid page id "${text}": expected a non-negative integer`);
}

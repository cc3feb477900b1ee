import assert from "node:assert/strict";
import { test } from "node:test";
import { completionCommands } from "./completion/commands.ts";
import { CliError } from "./exit.ts";
import { countFlag, durationFlag, pathFlag, switchFlag, textFlag } from "./flag-spec.ts";
import type { CliOutput } from "./io.ts";
import type { Command, Invocation, Program } from "./program.ts";
import { runCommand, runProgram } from "./run.ts";

/** Prints its arguments and the values of all its flags. */
const echo: Command<Invocation<CliOutput>> = {
  usage: "[options] [words]",
  examples: [],
  flags: [
    switchFlag("ip-masq", "masquerade"),
    countFlag("v", 0, "verbosity"),
    durationFlag("ttl", "1s", "lifetime"),
    { name: "iface", kind: "repeated", initial: "", help: "interface" },
  ],
  run: async ({ io }, args, flags) => {
    if (args[0] === "fail") throw new CliError("it failed", 7);
    io.stdout([...flags.specs.map((spec) => flags.shown(spec)), ...args].join(" "));
  },
};

const TOOL: Program<Invocation<CliOutput>> = {
  name: "tool",
  summary: "a tool",
  usageExitCode: 2,
  globalFlags: [textFlag("zone", "z", "the zone")],
  commands: [
    { name: "key show", summary: "Shows", load: async () => echo },
    {
      name: "save",
      summary: "Saves",
      load: async () => ({
        ...echo,
        arity: [1, 1],
        flags: [{ ...pathFlag("to", "", "target"), isRequired: true }],
      }),
    },
    ...completionCommands("tool"),
  ],
};

async function capture(run: (io: CliOutput) => Promise<number>, env = {}): Promise<string> {
  let text = "";
  const write = (more: string): void => void (text += more);
  const code = await run({ stdout: write, stderr: write, env });
  return `${code}: ${text}`;
}

const wordsOf = (line: string): string[] => line.split(" ").filter((word) => word !== "");
const tool = (line: string, program = TOOL) =>
  capture((io) => runProgram(program, wordsOf(line), io));
const daemon = (line: string, env = {}) =>
  capture(
    (io) =>
      runCommand(
        { ...echo, name: "daemon", summary: "a daemon", syntax: "go", envPrefix: "D" },
        wordsOf(line),
        io,
      ),
    env,
  );

test("runProgram: accepts global flags before the command, and turns errors into exit codes", async () => {
  assert.equal(await tool("--zone save key show a --v=3"), "0: false 3 1s [] save a");
  assert.equal(await tool("key show fail"), "7: Error: it failed\n");
});

test("program: an invalid command line → a usage error, and nothing runs", async () => {
  assert.match(await tool("save a"), /^2: Error: required flag\(s\) "to" not set\nUsage:/);
  assert.match(await tool("save --to x"), /^2: Error: missing argument/);
  assert.match(await tool("save --to x a b"), /^2: Error: unexpected argument "b"/);
  assert.match(await tool("key sho"), /^2: Error: unknown command "sho" for "tool key"/);
  assert.match(await tool("sav"), /^2: Error: unknown command "sav" for "tool"/);
});

test("program: a default command → runs when no other is named", async () => {
  const entry = { name: "echo", summary: "", isDefault: true, load: async () => echo };
  const program = { ...TOOL, commands: [...TOOL.commands, entry] };
  assert.equal(await tool("sav", program), "0: false 0 1s [] z sav");
  assert.match(await tool("--help", program), /^0: tool - a tool/);
});

test("program: help and completion scripts list the commands and flags", async () => {
  assert.match(await tool(""), /key show +Shows[^]*Global options:\n +--zone <text>/);
  assert.match(await tool("help save"), /--to <path> +target \(required\)/);
  for (const shell of ["bash", "zsh", "fish", "powershell"]) {
    assert.match(await tool(`completion ${shell}`), /^0: [^]*tool[^]*ip-masq/);
  }
});

test("Go flag syntax: flags take one dash or two, and end at the first positional argument", async () => {
  assert.equal(
    await daemon("-ip-masq --v 2 -ttl=90s -iface a,b --iface=c x -v"),
    "0: true 2 1m30s [a,b,c] x -v",
  );
  assert.equal(await daemon("-ip-masq false"), "0: true 0 1s [] false");
  assert.match(await daemon("-h"), /^0: daemon - a daemon[^]*\n {2}-ttl <duration>[^]*D_SOME_NAME/);
});

test("Go flag syntax: an invalid flag gives Go's error message and exit code 2", async () => {
  assert.match(await daemon("--nope"), /^2: Error: flag provided but not defined: -nope\n/);
  assert.match(await daemon("-v"), /^2: Error: flag needs an argument: -v\n/);
  assert.match(
    await daemon("-v x"),
    /^2: Error: invalid value "x" for flag -v: "x" is not a whole number\n/,
  );
  assert.match(await daemon("-ip-masq=x"), /^2: Error: invalid boolean value "x" for -ip-masq:/);
  assert.match(await daemon("---v"), /^2: Error: bad flag syntax: ---v\n/);
});

test("environment: fills in flags, the command line wins, a bad value is an error", async () => {
  assert.equal(await daemon("-v 1", { D_V: "2", D_IP_MASQ: "T", D_TTL: "" }), "0: true 1 1s []");
  assert.match(await daemon("", { D_TTL: "5" }), /^2: Error: invalid value "5" for D_TTL: /);
});

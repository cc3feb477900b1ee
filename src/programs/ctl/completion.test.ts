import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { processIo } from "#cli";
import { CTL } from "./registry.ts";
import { runCtl } from "./run.ts";

async function script(shell: string): Promise<string> {
  let text = "";
  const io = { ...processIo(), env: {}, stdout: (data: unknown) => void (text += String(data)) };
  assert.equal(await runCtl(["completion", shell], io), 0);
  return text;
}

const bashScript = await script("bash");

/** What bash offers for the last word of each line. */
function offered(lines: readonly (readonly string[])[]): string[] {
  const asks = lines.map(
    (words) => `
COMP_WORDS=(${words.map((word) => `'${word}'`).join(" ")})
COMP_CWORD=${words.length - 1}
$(complete -p ${words[0]} | grep -o ' _[a-z_]*')
echo "\${COMPREPLY[*]}"`,
  );
  const bash = spawnSync("bash", ["--norc"], { input: bashScript + asks.join("\n") });
  assert.equal(bash.stderr.toString(), "");
  return bash.stdout.toString().split("\n").slice(0, -1);
}

test("completion bash: offers commands, subcommands, flags and values (CT-30)", () => {
  const found = offered([
    ["etcdctl", "le"],
    ["etcdctl", "lease", "k"],
    ["etcdctl", "-w", "j"],
    ["etcdctl", "get", "--order", "=", "D"],
    ["etcdctl", "get", "--sort-by", "M"],
    ["etcdctl", "--endpoints", "lease", "get", "--keys"],
    ["holdfast", "ctl", "mem"],
    ["holdfast", "ct"],
    ["holdfast", "ag"],
    ["etcdctl", "watch", "a", "--", "--pre"],
    ["etcdctl", "get", "a", "--pref"],
  ]);
  assert.deepEqual(found, [
    "lease",
    "keep-alive",
    "json",
    "DESCEND",
    "MODIFY",
    "--keys-only",
    "member",
    "ctl",
    "agent",
    "",
    "--prefix",
  ]);
});

test("completion: zsh, fish and powershell scripts name every command and flag (CT-30)", async () => {
  const texts = await Promise.all(["zsh", "fish", "powershell"].map(script));
  for (const entry of CTL.commands) {
    const { flags } = await entry.load();
    for (const text of texts) {
      for (const word of [...entry.name.split(" "), ...flags.map(({ name }) => name)]) {
        assert.ok(text.includes(word), `${entry.name}: ${word}`);
      }
    }
  }
});

/**
 * Hosts on 10.0.0.0/24, for commands that expect a whole machine. Each has its own network, mount
 * and PID namespaces. Its changes to /etc, /usr and /var stay in a temporary directory, it cannot
 * change cgroups or global sysctls, and no route leads out. Needs root.
 */
import assert from "node:assert/strict";
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import type { TestContext } from "node:test";
import { atExit, poll, run, temporaryDirectory } from "./process.ts";

const COMMAND_MS_MAX = 600_000;

const SET_UP_HOST = `
for top in etc usr var; do
  mkdir -p overlay/$top overlay/$top.work
  mount -t overlay overlay -o lowerdir=/$top,upperdir=$PWD/overlay/$top,workdir=$PWD/overlay/$top.work /$top
done
mount -t tmpfs tmpfs /run
for path in /proc/sys/kernel /proc/sys/vm /proc/sys/fs; do mount --bind -o ro $path $path; done
for path in $(findmnt -nlo TARGET -t cgroup,cgroup2); do mount -o remount,bind,ro $path; done
hostname $0
rm -f /etc/hosts /etc/resolv.conf
echo "127.0.0.1 localhost $0" >/etc/hosts
echo "nameserver 127.0.0.1" >/etc/resolv.conf
ip link set lo up`;

/** A process that holds new namespaces until it is killed or this process ends. */
async function unshare(flags: string[], script: string, name: string, cwd: string) {
  const command = ["sh", "-ec", `${script}\necho ready\ncat`, name];
  const child = spawn("unshare", [...flags, ...command], { cwd });
  const errors = text(child.stderr);
  atExit(() => child.kill("SIGKILL"));
  const [first] = await Promise.race([once(child.stdout, "data"), once(child, "exit")]);
  if (String(first) !== "ready\n") assert.fail(`cannot set up ${name}: ${await errors}`);
  return child;
}

export class Host {
  readonly address: string;
  /** The working and home directory of the host's commands. Its bin/ comes first on their PATH. */
  readonly directory: string;
  readonly #holder: ChildProcess;

  constructor(address: string, directory: string, holder: ChildProcess) {
    this.address = address;
    this.directory = directory;
    this.#holder = holder;
  }

  /** Runs a shell script, which stops at its first failure. */
  try(script: string, input = "") {
    const { pid } = this.#holder;
    const enter = [`--target=${pid}`, "--net", "--mount", "--uts", "--ipc"];
    const path = `${join(this.directory, "bin")}:${process.env["PATH"] ?? ""}`;
    const env = ["env", "-i", "-C", this.directory, `HOME=${this.directory}`, `PATH=${path}`];
    const args = [...enter, `--pid=/proc/${pid}/ns/pid_for_children`, ...env, "sh", "-ec", script];
    return run("nsenter", args, { input, deadlineMs: COMMAND_MS_MAX });
  }

  /** The output of a script that must succeed. */
  async sh(script: string, input = ""): Promise<string> {
    const { code, stdout, stderr } = await this.try(script, input);
    assert.equal(code, 0, `${script}\n${stdout}${stderr}`);
    return stdout.trim();
  }

  /** Repeats a script until it succeeds, once a second. */
  async until(script: string): Promise<void> {
    let output = "";
    const succeeds = async (): Promise<boolean> => {
      const { code, stdout, stderr } = await this.try(
        `trap '[ $? = 0 ] || sleep 1' EXIT\n${script}`,
      );
      output = stdout + stderr;
      return code === 0;
    };
    await poll(script, succeeds, COMMAND_MS_MAX / 2).catch((error: unknown) =>
      assert.fail(`${String(error)}\n${output}`),
    );
  }

  /** Starts a script that ends with the host. Its output goes to NAME.log. */
  async start(name: string, script: string): Promise<void> {
    await this.sh(`(${script}) </dev/null >>${name}.log 2>&1 &`);
  }

  /** Adds a shell script to the host's PATH. */
  async install(name: string, script: string): Promise<void> {
    await this.sh(`mkdir -p bin; cat >bin/${name}; chmod +x bin/${name}`, `#!/bin/sh\n${script}\n`);
  }

  /** Kills all of the host's processes, as a power failure would. */
  async crash(): Promise<void> {
    const holder = this.#holder;
    if (holder.exitCode !== null || holder.signalCode !== null) return;
    const init = readFileSync(`/proc/${holder.pid}/task/${holder.pid}/children`, "utf8");
    process.kill(Number(init), "SIGKILL");
    await once(holder, "exit");
  }
}

/** Returns a function that starts host N, which is named hostN and has the address 10.0.0.N. */
export async function hostNetwork(t: TestContext): Promise<(number: number) => Promise<Host>> {
  const hub = await unshare(["--net"], "ip link add br0 up type bridge", "switch", "/");
  t.after(() => void hub.kill("SIGKILL"));
  return async (number) => {
    const [name, address] = [`host${number}`, `10.0.0.${number}`];
    const directory = temporaryDirectory(name);
    const spaces = ["--net", "--mount", "--uts", "--ipc", "--pid", "--mount-proc", "--kill-child"];
    const holder = await unshare(spaces, SET_UP_HOST, name, directory);
    const host = new Host(address, directory, holder);
    t.after(() => host.crash());
    const cable = `${name} up master br0 type veth peer name eth0 netns ${holder.pid}`;
    execFileSync("nsenter", [
      `--target=${hub.pid}`,
      "--net",
      "ip",
      "link",
      "add",
      ...cable.split(" "),
    ]);
    await host.sh(`ip address add ${address}/24 dev eth0; ip link set eth0 up`);
    return host;
  };
}

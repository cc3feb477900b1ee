/** Network and cgroup namespaces for container runtimes, all undone when the test ends. */
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { atExit } from "../../support/harness/process.ts";
import { must } from "./root-file-system.ts";

let count = 0;

function uniqueName(): string {
  count += 1;
  return `holdfast-test-${process.pid}-${count}`;
}

function networkNamespace(): string {
  const name = uniqueName();
  must("ip", "netns", "add", name);
  atExit(() => must("ip", "netns", "delete", name));
  return name;
}

/** The manual's network, 10.0.0.0/24. It has no connection to this machine's. */
export class IsolatedNetwork {
  readonly #switch = networkNamespace();

  constructor() {
    must("ip", "-n", this.#switch, "link", "add", "switch", "up", "type", "bridge");
  }

  /** Returns the path of a new network namespace with the address 10.0.0.`number`. */
  addHost(number: number): string {
    const host = networkNamespace();
    const ip = (namespace: string, words: string) =>
      must("ip", "-n", namespace, ...words.split(" "));
    ip(this.#switch, `link add port${number} type veth peer name eth0 netns ${host}`);
    ip(this.#switch, `link set port${number} master switch up`);
    ip(host, `address add 10.0.0.${number}/24 dev eth0`);
    ip(host, "link set lo up");
    ip(host, "link set eth0 up");
    ip(host, "route add default via 10.0.0.254");
    return `/run/netns/${host}`;
  }
}

function ownCgroup(): string {
  const mount = must("findmnt", "--first-only", "-n", "-t", "cgroup2", "-o", "TARGET").trim();
  return join(mount, /^0::(.*)$/m.exec(readFileSync("/proc/self/cgroup", "utf8"))?.[1] ?? "");
}

function childrenOf(cgroup: string): string[] {
  const entries = readdirSync(cgroup, { withFileTypes: true });
  return entries.filter((entry) => entry.isDirectory()).map(({ name }) => join(cgroup, name));
}

function removeCgroup(cgroup: string): void {
  for (const child of childrenOf(cgroup)) removeCgroup(child);
  rmdirSync(cgroup);
}

function processesIn(cgroup: string): number[] {
  const own = readFileSync(join(cgroup, "cgroup.procs"), "utf8").split("\n").filter(Boolean);
  return [...own.map(Number), ...childrenOf(cgroup).flatMap(processesIn)];
}

/** The process's ID in each PID namespace, from the outermost to its own. */
function namespacePids(pid: number): number[] {
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  return (/^NSpid:\t(.*)$/m.exec(status)?.[1] ?? "").split("\t").map(Number);
}

/**
 * A cgroup below this process's own, which commands see as the root of a cgroup v2 hierarchy. A
 * runtime can then manage cgroups without touching any of the machine's, and mount what it likes.
 */
export class Sandbox {
  readonly #cgroup = join(ownCgroup(), uniqueName());

  constructor() {
    mkdirSync(this.#cgroup);
    atExit(() => this.dispose());
  }

  /** The arguments of `sh` that run `command` in the sandbox. */
  shellArguments(command: readonly string[]): string[] {
    const enter = `echo $$ >"$0/cgroup.procs"
      exec unshare --mount --cgroup --pid --fork --mount-proc "$@"`;
    const mount = `umount -R /sys/fs/cgroup
      mount -t cgroup2 none /sys/fs/cgroup
      mount --mkdir -t tmpfs none /run/systemd
      exec "$@"`;
    return ["-ec", enter, this.#cgroup, "sh", "-ec", mount, "sh", ...command];
  }

  /** PID 1 of the container that runs in the sandbox, if there is one. */
  initPid(): number | undefined {
    const depth = namespacePids(process.pid).length + 2;
    try {
      return processesIn(this.#cgroup).find((pid) => namespacePids(pid)[depth - 1] === 1);
    } catch (error) {
      // Processes and cgroups come and go while a container starts.
      const { code = "" } = error as NodeJS.ErrnoException;
      if (["ENOENT", "ESRCH", "ENODEV"].includes(code)) return undefined;
      throw error;
    }
  }

  /** Kills every process in the sandbox. */
  dispose(): void {
    if (!existsSync(this.#cgroup)) return;
    writeFileSync(join(this.#cgroup, "cgroup.kill"), "1");
    const wait = 'while grep -q "populated 1" "$0/cgroup.events"; do sleep 0.05; done';
    must("timeout", "60", "sh", "-c", wait, this.#cgroup);
    removeCgroup(this.#cgroup);
  }
}

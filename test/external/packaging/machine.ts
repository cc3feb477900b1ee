/** A Debian host for tests: systemd runs as PID 1 of its namespaces, under systemd-nspawn. */
import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import {
  Background,
  type CommandResult,
  poll,
  run,
  temporaryDirectory,
} from "../../support/harness/process.ts";
import { rootFileSystem } from "./root-file-system.ts";
import { type IsolatedNetwork, Sandbox } from "./sandbox.ts";

const WAIT_MS_MAX = 240_000;
const PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

export class Machine {
  readonly name: string;
  readonly address: string;
  readonly #networkNamespace: string;
  readonly #directory = temporaryDirectory("machine");
  readonly #shared: string;
  #running: { sandbox: Sandbox; nspawn: Background; pid: number } | undefined;

  /** `shared` appears as /mnt, on every host that is given it. */
  constructor(network: IsolatedNetwork, number: number, shared: string) {
    this.name = `h${number}`;
    this.address = `10.0.0.${number}`;
    this.#networkNamespace = network.addHost(number);
    this.#shared = shared;
    for (const name of ["upper", "work", "root"]) mkdirSync(join(this.#directory, name), 0o755);
  }

  /** The disk starts as an empty Debian system, and keeps its changes from boot to boot. */
  async boot(): Promise<void> {
    const script = `cd "$1"
      mount -t overlay -o "lowerdir=$2,upperdir=upper,workdir=work" overlay root
      shift 2
      exec systemd-nspawn --directory=root "$@"`;
    const flags = ["--boot", "--register=no", "--keep-unit", "--console=pipe"];
    flags.push("--capability=CAP_NET_ADMIN");
    flags.push("--link-journal=no", "--resolv-conf=off", "--timezone=off");
    flags.push(`--machine=holdfast-test-${process.pid}-${this.name}`, `--hostname=${this.name}`);
    flags.push(`--network-namespace-path=${this.#networkNamespace}`, `--bind=${this.#shared}:/mnt`);
    const command = ["sh", "-ec", script, "sh", this.#directory, rootFileSystem("server")];
    const sandbox = new Sandbox();
    const nspawn = new Background("sh", sandbox.shellArguments([...command, ...flags]));
    let hasExited = false;
    void nspawn.exited.then(() => (hasExited = true));
    const isBooted = async (): Promise<boolean> => {
      assert.ok(!hasExited, `systemd-nspawn exited:\n${nspawn.stdout}${nspawn.stderr}`);
      const pid = sandbox.initPid();
      if (pid === undefined) return false;
      // Until systemd runs, the process may still have this machine's root directory.
      const exe = await run("readlink", [`/proc/${pid}/exe`]);
      if (!exe.stdout.endsWith("/systemd/systemd\n")) return false;
      this.#running = { sandbox, nspawn, pid };
      return (await this.attempt("systemctl is-active multi-user.target")).code === 0;
    };
    await poll(`${this.name} boots`, isBooted, WAIT_MS_MAX);
  }

  /** An orderly shutdown. */
  async powerOff(): Promise<void> {
    if (this.#running === undefined) return;
    const { sandbox, nspawn, pid } = this.#running;
    this.#running = undefined;
    await run("kill", ["-s", "RTMIN+4", String(pid)]);
    await nspawn.exited;
    sandbox.dispose();
  }

  /** Kills the host's processes, as a power failure would. */
  dispose(): void {
    this.#running?.sandbox.dispose();
    this.#running = undefined;
  }

  /** Runs a bash script as root in /root. It stops at the first command that fails. */
  attempt(script: string): Promise<CommandResult> {
    assert.ok(this.#running !== undefined, `${this.name} is not running`);
    const enter = ["--target", String(this.#running.pid), "--all", "--root", "--wd"];
    const shell = ["env", "-i", "-C", "/root", `PATH=${PATH}`, "HOME=/root"];
    // Killing nsenter would leave the script running.
    shell.push("timeout", "--signal=KILL", String(WAIT_MS_MAX / 1000), "bash");
    const args = [...enter, ...shell, "--norc", "-euo", "pipefail", "-c", script];
    return run("nsenter", args, { deadlineMs: 2 * WAIT_MS_MAX });
  }

  /** Returns the script's output. Fails, with the end of the journal, if the script does. */
  async sh(script: string): Promise<string> {
    const { code, stdout, stderr } = await this.attempt(script);
    if (code === 0) return stdout.trim();
    return assert.fail(await this.#report(`exit code ${code}`, script, stdout + stderr));
  }

  /** Repeats the script until it succeeds. */
  async eventually(script: string): Promise<string> {
    const giveUpAt = performance.now() + WAIT_MS_MAX;
    for (;;) {
      const { code, stdout, stderr } = await this.attempt(`sleep 0.5\n${script}`);
      if (code === 0) return stdout.trim();
      if (performance.now() < giveUpAt) continue;
      assert.fail(await this.#report("still failing", script, stdout + stderr));
    }
  }

  async #report(what: string, script: string, printed: string): Promise<string> {
    const journal = await this.attempt("journalctl --no-pager --lines=30 -o cat -u 'holdfast*'");
    return `${this.name}: ${what}:\n${script}\n--- output\n${printed}\n--- journal\n${journal.stdout}`;
  }
}

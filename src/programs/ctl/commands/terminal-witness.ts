/**
 * Tells a signal that a terminal sent to the whole process group from one that only this process
 * got. Node does not name a signal's sender, so an idle child in the group serves as a witness.
 */
import { closeSync, openSync } from "node:fs";
import { unlessCode } from "#base";

/** Ends a witness, and resolves with the signal that had killed it, if any. */
type Dismiss = () => Promise<NodeJS.Signals | null>;

export class TerminalWitness {
  /** The witnesses that have not been reaped. */
  readonly pids = new Set<number>();
  #dismiss: Dismiss | undefined = hasTerminal() ? this.#start() : undefined;

  /** Whether the process group has got `signal` since the last call. False without a terminal. */
  async hasGot(signal: NodeJS.Signals): Promise<boolean> {
    const dismiss = this.#dismiss;
    if (dismiss === undefined) return false;
    this.#dismiss = this.#start();
    return (await dismiss()) === signal;
  }

  [Symbol.dispose](): void {
    void this.#dismiss?.();
    this.#dismiss = undefined;
  }

  #start(): Dismiss {
    const { spawn } = process.getBuiltinModule("node:child_process");
    const child = spawn("/bin/sh", ["-c", "ulimit -c 0; exec cat"], {
      stdio: ["pipe", "ignore", "ignore"],
    });
    const { pid = 0 } = child;
    this.pids.add(pid);
    const ended = new Promise<NodeJS.Signals | null>((resolve) => {
      // Without a shell there is no witness, and every signal is passed on.
      child.on("error", () => resolve(null));
      child.on("exit", (_, signal) => resolve(signal));
    }).finally(() => this.pids.delete(pid));
    return () => {
      child.stdin.destroy();
      return ended;
    };
  }
}

function hasTerminal(): boolean {
  const descriptor = unlessCode(["ENXIO", "ENOENT", "EACCES"], () => openSync("/dev/tty", "r"));
  if (descriptor !== undefined) closeSync(descriptor);
  return descriptor !== undefined;
}

/**
 * Reports pods that the Helm chart expects but that the fleet has never seen. The pod names are
 * read from a mounted file, which Kubernetes updates without restarting the pod.
 */
import { readFile } from "node:fs/promises";
import { errorText, ignoring } from "#base";
import { FileCheck } from "#host";
import type { Logger } from "#io";
import { diagnose, type Finding, type Place } from "#runbook";

export class ExpectedPods {
  readonly #check: FileCheck;
  #names: readonly string[] = [];

  constructor(path: string, logger: Pick<Logger, "warn">) {
    this.#check = new FileCheck(path, async (lastFailure) => {
      try {
        // The file may be missing, because its Kubernetes volume is optional.
        const text = await readFile(path, "utf8").catch(ignoring("ENOENT"));
        this.#names = text?.match(/\S+/g) ?? [];
        return undefined;
      } catch (thrown) {
        const error = errorText(thrown);
        if (error !== lastFailure) logger.warn("cannot read the expected pods", { path, error });
        return error;
      }
    });
  }

  /** Rereads the file. Never rejects. */
  refresh(): Promise<void> {
    return this.#check.run();
  }

  /**
   * Reports each expected pod that is not in `hosts`, the list of all hosts that the fleet knows,
   * including unreachable ones.
   */
  findings(hosts: readonly { readonly name: string }[], place: Place): Finding[] {
    return this.#names
      .filter((name) => !hosts.some((host) => host.name === name))
      .map((name) => diagnose("never-started", { name, place, isPod: true }));
  }
}

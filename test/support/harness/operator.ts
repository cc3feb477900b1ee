/** An operator of real processes, who reads `holdfast health` and types the commands it prints. */
import assert from "node:assert/strict";
import { setTimeout as delay } from "node:timers/promises";
import type { HealthCheck, Observer } from "../fixtures/proof.ts";
import { ctl } from "./ctl.ts";
import { temporaryDirectory } from "./process.ts";
import { Shell } from "./shell.ts";

const WAIT_MS = 60_000;
const PAUSE_MS = { first: 200, max: 1_000 };

export class Operator implements Observer {
  readonly kind = "real";
  /** The members, or other addresses, that are the endpoints of every command. */
  endpoints: readonly { readonly address: string }[];
  /** Further `ETCDCTL_*` variables. */
  env: Readonly<Record<string, string>>;

  constructor(endpoints: Operator["endpoints"], env: Operator["env"] = {}) {
    this.endpoints = endpoints;
    this.env = env;
  }

  get #env(): Record<string, string> {
    return { ETCDCTL_ENDPOINTS: this.endpoints.map(({ address }) => address).join(), ...this.env };
  }

  async until(what: string, isWanted: (check: HealthCheck) => boolean): Promise<HealthCheck> {
    const giveUpAt = performance.now() + WAIT_MS;
    for (let pauseMs = PAUSE_MS.first; ; pauseMs = Math.min(2 * pauseMs, PAUSE_MS.max)) {
      const { stdout, stderr } = await ctl(["health", "--timeout=2s", "-w=json"], {
        env: this.#env,
      });
      const { isHealthy = false, findings } = JSON.parse(stdout || "{}") as Partial<HealthCheck>;
      if (findings && isWanted({ isHealthy, findings })) return { isHealthy, findings };
      const last = `${JSON.stringify({ isHealthy, findings })} ${stderr}`;
      assert.ok(performance.now() < giveUpAt, `health did not show ${what}, but ${last}`);
      await delay(pauseMs);
    }
  }

  async run(command: string): Promise<void> {
    const { code, stderr } = await new Shell(temporaryDirectory("shell"), this.#env).run(command);
    assert.equal(code, 0, `${command}: ${stderr}`);
  }

  /** Runs `holdfast ctl` with these words, without the cost of a process. Returns its output. */
  async ctl(line: string): Promise<string> {
    const { code, stdout, stderr } = await ctl(line.split(" "), { env: this.#env });
    assert.equal(code, 0, `${line}: ${stderr}`);
    return stdout;
  }
}

/** The command that a finding's text quotes, and that begins with `start`. */
export function quoted(text: string, start: string): string {
  const command = text.split("`").find((part, at) => at % 2 === 1 && part.startsWith(start));
  return command ?? assert.fail(`no \`${start}\` in: ${text}`);
}

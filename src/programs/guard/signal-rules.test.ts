import assert from "node:assert/strict";
import { constants } from "node:os";
import { test } from "node:test";
import { decideOnStop, effectOf, isKeyboardInterrupt } from "./signal-rules.ts";

const { SIGHUP, SIGINT, SIGSTOP, SIGTERM, SIGTSTP, SIGTTIN, SIGTTOU, SIGUSR1 } = constants.signals;

test("effectOf: SIGTERM prevents restarts, SIGHUP ends a guard whose command is not running, and ignored signals do neither", () => {
  assert.deepEqual(effectOf(SIGTERM, false), { isFinal: true, endsIdleGuard: true });
  assert.deepEqual(effectOf(SIGHUP, false), { isFinal: false, endsIdleGuard: true });
  for (const effect of [effectOf(SIGUSR1, false), effectOf(SIGHUP, true), effectOf(SIGINT, true)]) {
    assert.deepEqual(effect, { isFinal: false, endsIdleGuard: false });
  }
});

test("decideOnStop: the guard stops where the caller's shell would have seen the command stop", () => {
  const row = (signal: number) =>
    (["guard", "command", "other", "none"] as const).map((holder) => decideOnStop(signal, holder));
  assert.deepEqual(row(SIGTSTP), ["stop-guard", "stop-job", "stop-guard", "stop-guard"]);
  assert.deepEqual(row(SIGTTIN), ["give-terminal", "stop-guard", "stop-job", "stop-guard"]);
  assert.deepEqual(row(SIGTTOU), row(SIGTTIN));
  assert.deepEqual(row(SIGSTOP), ["nothing", "stop-guard", "nothing", "nothing"]);
});

test("isKeyboardInterrupt: true for death by INT or QUIT, and for the exit codes that shells use", () => {
  assert.deepEqual(
    [-2, -3, 130, 131, 0, 2, -15, 143].filter(isKeyboardInterrupt),
    [-2, -3, 130, 131],
  );
});

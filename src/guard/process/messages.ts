/** Messages between a guard and its watchdog. Deadlines are times since boot, in milliseconds. */
import type { Ladder } from "../ladder.ts";

export interface StartMessage {
  readonly kind: "start";
  readonly command: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly ladder: Ladder;
  readonly deadlineMs: number;
}

export type ToWatchdog =
  | StartMessage
  | {
      readonly kind: "extend";
      readonly deadlineMs: number;
      readonly signal: NodeJS.Signals | undefined;
    }
  | { readonly kind: "forward"; readonly signal: NodeJS.Signals }
  | { readonly kind: "stop" };

export type FromWatchdog =
  | { readonly kind: "signalled" }
  /** `code` is that of the system call, such as ENOENT. "exited" follows. */
  | { readonly kind: "failed"; readonly code: string | undefined; readonly message: string }
  | { readonly kind: "exited"; readonly exitCode: number; readonly hasExpired: boolean };

import type { CliIo, Command, Invocation } from "#cli";

/** What `holdfast subnet` needs from the program that it is part of. */
export interface SubnetProcess extends CliIo {
  readonly version: string;
  /** Reports readiness to the service manager, such as systemd, if it expects a notification. */
  notifyReady(): void;
}

export type SubnetCommand = Command<Invocation<SubnetProcess>>;

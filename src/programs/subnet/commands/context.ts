import type { CliIo, Command, Invocation } from "#cli";

/** The process-level services that the `holdfast subnet` commands need. */
export interface SubnetProcess extends CliIo {
  readonly version: string;
  /** Reports readiness to the service manager, such as systemd, if it expects a notification. */
  notifyReady(): void;
}

export type SubnetCommand = Command<Invocation<SubnetProcess>>;

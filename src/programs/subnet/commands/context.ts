import type { CliIo, Command, Invocation } from "#cli";

/** What `holdfast subnet` needs from the program that it is part of. */
export interface SubnetProcess extends CliIo {
  readonly version: string;
  /** Tells the service manager that the service is ready, if there is one that asked. */
  notifyReady(): void;
}

export type SubnetCommand = Command<Invocation<SubnetProcess>>;

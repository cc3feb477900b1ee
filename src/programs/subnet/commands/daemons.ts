/**
 * The `holdfast subnet agent` and `holdfast subnet watchdog` commands. They connect the agent's
 * logic to the real kernel, files and store.
 */
import { mkdir } from "node:fs/promises";
import { errorText } from "#base";
import { CliError, type Flags } from "#cli";
import {
  holdingTimers,
  IS_LINUX,
  lockDirectory,
  openLog,
  handleHangup,
  systemClock,
  systemEntropy,
} from "#host";
import { SubnetAgent, type SubnetAgentEvents, type SubnetAgentOptions } from "../agent/agent.ts";
import { HostCheck } from "../agent/host-check.ts";
import { Loop } from "../agent/loop.ts";
import type { HostPorts } from "../agent/ports.ts";
import { Problems } from "../agent/problems.ts";
import { LinuxKernel } from "../kernel/iproute.ts";
import type { SubnetCommand, SubnetProcess } from "./context.ts";
import {
  type Address,
  addressOf,
  AGENT_FLAGS,
  agentOptions,
  CHECK_MS,
  countIn,
  hasWatchdog,
  rejectUnsupported,
  WATCHDOG_FLAGS,
  watchdogOptions,
} from "./daemon-flags.ts";
import { systemFiles } from "./files.ts";
import { systemDatagrams, systemResolver } from "./network-ports.ts";
import {
  flanneldRoutes,
  flannelDown,
  openStatsd,
  type Routes,
  serve,
  type Status,
  watchdogRoutes,
} from "./reporting.ts";
import { openStore } from "./store-flags.ts";

type Worker = Omit<Status, "problems">;

interface Daemon {
  readonly endpoints: readonly (readonly [Address | undefined, Routes])[];
  readonly exitsOnFatal: boolean;
  /** Starts the daemon. Resources that it adds to `stack` are disposed when it stops. */
  start(
    ports: HostPorts,
    problems: Problems,
    events: SubnetAgentEvents,
    stack: AsyncDisposableStack,
  ): Promise<Worker>;
}

/** Runs the agent or watchdog until a signal arrives. Throws if it stops for any other reason. */
async function runDaemon(io: SubnetProcess, flags: Flags, daemon: Daemon): Promise<void> {
  if (!IS_LINUX) throw new CliError("the subnet agent and its watchdog need Linux");
  const statsdAddress = addressOf(flags, "statsd-address");
  const level = flags.count("v") > 0 ? "debug" : "info";
  const root = openLog({ level, format: "json", outputs: ["stderr"] });
  const log = root.child("subnet");
  const [clock, timers, kernel] = [systemClock, holdingTimers, new LinuxKernel(log)];
  const ports = { clock, timers, entropy: systemEntropy, log, files: systemFiles, kernel };
  const problems = new Problems(clock, log);
  const end = Promise.withResolvers<{ readonly error: unknown } | undefined>();
  const failed = (error: unknown): void => end.resolve({ error });
  const stack = new AsyncDisposableStack();
  try {
    stack.defer(handleHangup());
    stack.defer(() => root.flush());
    stack.defer(io.onInterrupt(() => end.resolve(undefined)));
    let worker: Worker | undefined = undefined;
    const status = (): Status => ({
      problems,
      isReady: worker?.isReady ?? false,
      isInGrace: worker?.isInGrace ?? false,
      leaseCount: worker?.leaseCount ?? 0,
      probeCounts: worker?.probeCounts,
    });
    for (const [address, routes] of daemon.endpoints) {
      if (address !== undefined) stack.use(await serve(address, routes, status, log));
    }
    const ready = (): void => {
      log.info("ready");
      io.notifyReady();
    };
    worker = await daemon.start(ports, problems, { ready, failed }, stack);
    const statsd = statsdAddress && stack.use(openStatsd(statsdAddress, log));
    const report = async (): Promise<number> => {
      const { fatal } = problems;
      await statsd?.send(flannelDown(status()));
      if (fatal !== undefined && daemon.exitsOnFatal) failed(new CliError(fatal.detail, 1));
      return CHECK_MS;
    };
    const reporter = stack.adopt(new Loop(timers, report, failed), (loop) => loop.stop());
    reporter.wake();
    const failure = await end.promise;
    if (failure !== undefined) throw failure.error;
    log.info("stopping; routes and the lease stay in place");
  } finally {
    await stack.disposeAsync();
  }
}

function starterOf(flags: Flags, options: SubnetAgentOptions): Daemon["start"] {
  const store = openStore(flags);
  return async (ports, problems, events, stack) => {
    const datagrams = systemDatagrams(ports.log, ports.timers);
    const resolver = systemResolver(flags.list("etcd-endpoints"));
    const agent = await SubnetAgent.start(
      { ...ports, store, datagrams, resolver },
      problems,
      options,
      events,
    );
    stack.defer(async () => {
      const stopped = agent.stop();
      store.close();
      await stopped;
    });
    return agent;
  };
}

/** Locks the state directory, so that two agents cannot both manage the host's devices. */
async function lockStateDirectory(directory: string, stack: AsyncDisposableStack): Promise<void> {
  try {
    await mkdir(directory, { recursive: true });
    stack.adopt(await lockDirectory(directory), (lock) => lock.release());
  } catch (error) {
    const reason = errorText(error).replace("--data-dir", "--state-dir");
    throw new CliError(`cannot use --state-dir ${directory}: ${reason}`, 1);
  }
}

export const agentCommand: SubnetCommand = {
  usage: "[options]",
  description: "Takes flanneld's flags, with one dash or two, and its FLANNELD_* variables.",
  arity: [0, 0],
  examples: [
    {
      line: "holdfast subnet agent --etcd-endpoints http://10.0.0.5:2379 --iface eth0 --ip-masq",
      says: "run as root on every host",
    },
  ],
  flags: AGENT_FLAGS,
  async run({ io }, _args, flags) {
    if (flags.on("version")) return io.stderr(`holdfast subnet agent ${io.version}\n`);
    rejectUnsupported(flags, io.env);
    const start = starterOf(flags, agentOptions(flags));
    const port = countIn(flags, "healthz-port", 0, 65_535);
    await runDaemon(io, flags, {
      endpoints: [
        [port === 0 ? undefined : { host: flags.text("healthz-ip"), port }, flanneldRoutes],
        [hasWatchdog(flags) ? addressOf(flags, "watchdog-address") : undefined, watchdogRoutes],
      ],
      exitsOnFatal: flags.on("watchdog-exit"),
      start: async (ports, problems, events, stack) => {
        await lockStateDirectory(flags.text("state-dir"), stack);
        return await start(ports, problems, events, stack);
      },
    });
  },
};

/**
 * Returns the start function for a watchdog without a store. It only checks the containers against
 * subnet.env.
 */
function localStarterOf(options: SubnetAgentOptions): Daemon["start"] {
  return async ({ files, kernel, timers }, problems, events, stack) => {
    const check = new HostCheck(files, problems, options);
    const step = async (): Promise<number> => {
      await check.run(await kernel.read());
      return CHECK_MS;
    };
    await step();
    const loop = stack.adopt(new Loop(timers, step, events.failed), (one) => one.stop());
    loop.wake();
    if (problems.fatal === undefined) events.ready();
    return { isReady: true, isInGrace: false, leaseCount: 0 };
  };
}

export const watchdogCommand: SubnetCommand = {
  usage: "[options]",
  description:
    "Exits with 1 when containers are outside the host's subnet, or another host has that\n" +
    "subnet. With --etcd-endpoints it also checks the lease and the routes, and repairs them.",
  arity: [0, 0],
  examples: [
    { line: "holdfast subnet watchdog", says: "compare subnet.env with the bridge" },
    {
      line: "holdfast subnet watchdog --etcd-endpoints http://10.0.0.5:2379",
      says: "protect a flanneld host",
    },
  ],
  flags: WATCHDOG_FLAGS,
  run({ io }, _args, flags) {
    const options = watchdogOptions(flags);
    return runDaemon(io, flags, {
      endpoints: [[addressOf(flags, "watchdog-address"), watchdogRoutes]],
      exitsOnFatal: true,
      start: flags.isGiven("etcd-endpoints") ? starterOf(flags, options) : localStarterOf(options),
    });
  },
};

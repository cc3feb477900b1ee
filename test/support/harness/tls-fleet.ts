/** The three-host TLS fleet, 10.0.0.1 to 10.0.0.3, that the kubeadm and Patroni guides assume. */
import { commandsOf, START_PAGE } from "../../external/packaging/manual.ts";
import type { Host } from "./hosts.ts";
import { readPages } from "./pages.ts";
import { holdfastCommand } from "./process.ts";

export interface TlsFleet {
  /** Gives a host `holdfast`, and a copy of the cluster secret as cluster.secret. */
  equip(host: Host): Promise<void>;
  crashLeader(): Promise<void>;
}

/** The first example of docs/operating/fleet.md. */
function agentCommand(): string {
  const page = readPages().find(({ path }) => path === "docs/operating/fleet.md");
  return page?.blocks[0]?.code.trim() ?? "";
}

export async function startTlsFleet(boot: (number: number) => Promise<Host>): Promise<TlsFleet> {
  const { program, args } = holdfastCommand();
  const install = (host: Host): Promise<void> =>
    host.install("holdfast", `exec ${program} ${args.join(" ")} "$@"`);
  const first = await boot(1);
  await install(first);
  await first.sh(commandsOf("Create the cluster secret", START_PAGE).join(""));
  const equip = async (host: Host): Promise<void> => {
    await install(host);
    await host.sh(`cp -p ${first.directory}/cluster.secret .`);
  };
  const hosts = [first, await boot(2), await boot(3)];
  for (const host of hosts) {
    if (host !== first) await equip(host);
    // The hosts share a machine ID and this machine's files.
    await host.start(
      "holdfast",
      `${agentCommand()} --host-id ${host.address} --data-dir data \
        --listen-metrics-urls http://127.0.0.1:2381`,
    );
  }
  for (const host of hosts) await host.until("curl -fsS http://127.0.0.1:2381/readyz");

  const crashLeader = async (): Promise<void> => {
    for (const host of hosts) {
      const metrics = await host.sh("curl -fsS http://127.0.0.1:2381/metrics");
      if (/^etcd_server_is_leader 1$/m.test(metrics)) return await host.crash();
    }
    throw new Error("the fleet has no leader");
  };
  return { equip, crashLeader };
}

/** The three-host TLS fleet, 10.0.0.1 to 10.0.0.3, that the kubeadm and Patroni guides assume. */
import { dirname } from "node:path";
import type { Host } from "./hosts.ts";
import { Pki } from "./pki.ts";
import { holdfastCommand } from "./process.ts";

export interface TlsFleet {
  /** Gives a host `holdfast`, and the clients' CA as ca.pem and ca-key.pem. */
  equip(host: Host): Promise<void>;
  crashLeader(): Promise<void>;
}

export async function startTlsFleet(boot: (number: number) => Promise<Host>): Promise<TlsFleet> {
  const [clients, peers] = [new Pki(), new Pki()];
  const { program, args } = holdfastCommand();
  const equip = async (host: Host): Promise<void> => {
    await host.install("holdfast", `exec ${program} ${args.join(" ")} "$@"`);
    await host.sh(`cp ${clients.caFile} ${dirname(clients.caFile)}/ca.key .; mv ca.key ca-key.pem`);
  };
  const hosts = [await boot(1), await boot(2), await boot(3)];
  for (const host of hosts) {
    const tls = (prefix: string, pki: Pki): string => {
      const { certFile, keyFile } = pki.issue(host.address, [host.address]);
      return `--${prefix}cert-file ${certFile} --${prefix}key-file ${keyFile} \
        --${prefix}trusted-ca-file ${pki.caFile} --${prefix}client-cert-auth`;
    };
    await equip(host);
    await host.start(
      "holdfast",
      `holdfast agent --join 10.0.0.1,10.0.0.2,10.0.0.3 --bootstrap-expect 3 --host-id ${host.address} \
        --data-dir data --listen-metrics-urls http://127.0.0.1:2381 ${tls("", clients)} ${tls("peer-", peers)}`,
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

/**
 * A Kubernetes node in namespaces: containerd, crun and a kubelet, for a real `kubeadm init`. Its
 * containers get no cgroups, so resource limits are not enforced. There is no kube-proxy.
 */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import type { Host } from "../../support/harness/hosts.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { namespacesMissing } from "../../support/harness/network.ts";
import { buildImage, forwarder, programs } from "./images.ts";

const CONTROL_PLANE = ["kube-apiserver", "kube-controller-manager", "kube-scheduler"];
const NEEDED = [
  "kubeadm",
  "kubelet",
  ...CONTROL_PLANE,
  "kubectl",
  "helm",
  "coredns",
  "containerd",
  "crun",
];

export function whyNoNode(): string | false {
  if (SKIP_UNLESS_LONG) return SKIP_UNLESS_LONG;
  const missing = NEEDED.filter((name) => spawnSync("which", [name]).status !== 0);
  if (!existsSync("/usr/lib/cni/bridge")) missing.push("containernetworking-plugins");
  return missing.length > 0 ? `needs ${missing.join(", ")}` : namespacesMissing();
}

function containerdConfig({ directory }: Host, pauseImage: string): string {
  return `version = 2
root = "${directory}/containerd"
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "${pauseImage}"
  disable_cgroup = true
  disable_apparmor = true
  restrict_oom_score_adj = true
  cni = { bin_dir = "/usr/lib/cni", conf_dir = "${directory}/cni" }
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
  runtime_type = "io.containerd.runc.v2"
  options = { BinaryName = "${directory}/bin/runtime" }
`;
}

const POD_NETWORK = {
  cniVersion: "0.4.0",
  name: "pods",
  plugins: [
    {
      type: "bridge",
      isDefaultGateway: true,
      ipam: { type: "host-local", subnet: "10.244.0.0/24" },
    },
  ],
};

/** The kubelet flags of kubeadm's systemd unit, plus those for a node without its own cgroups. */
function kubeletFlags({ address }: Host): string[] {
  return [
    "--config=/var/lib/kubelet/config.yaml",
    "--bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf",
    "--kubeconfig=/etc/kubernetes/kubelet.conf",
    "--cgroups-per-qos=false",
    "--enforce-node-allocatable=",
    "--cgroup-driver=cgroupfs",
    "--oom-score-adj=0",
    "--fail-swap-on=false",
    "--eviction-hard=memory.available\\<1Mi",
    "--image-gc-high-threshold=100",
    `--cluster-dns=${address}`,
  ];
}

export async function importImage(node: Host, archive: string): Promise<void> {
  await node.until("ctr version");
  await node.sh(`ctr --namespace k8s.io images import ${archive}; rm ${archive}`);
}

/** Runs the kubelet as its unit would, with a `systemctl` for kubeadm to stop and restart it. */
async function startKubelet(node: Host): Promise<void> {
  await node.start(
    "kubelet",
    `while sleep 1; do
      [ -f /var/lib/kubelet/config.yaml ] && ! [ -f /run/kubelet.stopped ] || continue
      kubelet ${kubeletFlags(node).join(" ")} &
      echo $! >/run/kubelet.pid
      wait $! || true
      rm /run/kubelet.pid
    done`,
  );
  await node.install(
    "systemctl",
    `case "$*" in
      "stop kubelet" | "restart kubelet")
        touch /run/kubelet.stopped
        while pid=$(cat /run/kubelet.pid 2>/dev/null); do kill $pid; sleep 0.2; done
        [ $1 = stop ] || rm /run/kubelet.stopped ;;
      "status kubelet" | "is-enabled kubelet" | daemon-reload) ;;
      *) echo "Loaded: not-found"; exit 4 ;;
    esac`,
  );
}

/**
 * Leaves the host as the packages of Kubernetes would: its kubelet waits for `kubeadm init`. With
 * `apiServer`, the node's own API server only forwards to that host's, which saves much CPU time.
 */
export async function prepareNode(node: Host, apiServer?: Host): Promise<void> {
  // crun supports cgroups v1 or v2, not both at once.
  await node.sh("! mountpoint -q /sys/fs/cgroup/unified || umount /sys/fs/cgroup/unified");
  await node.sh(`mount --make-rshared /
    mkdir -p cni kubelet /var/lib/kubelet
    mount --bind kubelet /var/lib/kubelet
    echo 1 >/proc/sys/net/ipv4/ip_forward
    ip route add default dev eth0`);
  // The kubelet would change these sysctls machine-wide, so mount ordinary files over them.
  await node.sh(`for name in vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops \
    kernel/keys/root_maxkeys kernel/keys/root_maxbytes; do
    copy=$(mktemp -p .); cat /proc/sys/$name >$copy; mount --bind $copy /proc/sys/$name
  done`);
  const version = await node.sh("kubeadm version -o short");
  const pause = await node.sh(
    `kubeadm config images list --kubernetes-version ${version} | grep /pause:`,
  );
  await node.sh("cat >containerd.toml", containerdConfig(node, pause));
  await node.sh("cat >cni/pods.conflist", JSON.stringify(POD_NETWORK));
  await node.install("runtime", 'exec crun --cgroup-manager=disabled "$@"');
  await node.start("containerd", "containerd --config containerd.toml");
  await importImage(node, buildImage(pause, ["sleep", "infinity"], programs("sleep")));
  for (const name of CONTROL_PLANE) {
    const isForwarded = name === "kube-apiserver" && apiServer !== undefined;
    const files = isForwarded ? forwarder(name, apiServer.address, 6443) : programs(name);
    await importImage(node, buildImage(`registry.k8s.io/${name}:${version}`, [], files));
  }
  await startKubelet(node);
  // Ignore only this preflight check, so that kubeadm checks Holdfast's version and certificates.
  const ignored = "--ignore-preflight-errors=SystemVerification";
  // An upgrade also looks for the CoreDNS addon, and allows a Job only 15 seconds to complete.
  const more = "CoreDNSUnsupportedPlugins,CoreDNSMigration,CreateJob";
  const kubeadm = await node.sh("which kubeadm");
  await node.install(
    "kubeadm",
    `case "$1 $2" in
      init*) set -- "$@" --skip-phases=addon ${ignored} ;;
      join*) set -- "$@" ${ignored} ;;
      "upgrade plan") set -- "$@" ${ignored},${more} ;;
      "upgrade apply") set -- "$@" --skip-phases=addon ${ignored},${more} ;;
    esac
    exec ${kubeadm} "$@"`,
  );
}

/** After `kubeadm init`: lets pods run on the node, and gives them DNS and local volumes. */
export async function admitPods(node: Host, volumes: number): Promise<void> {
  await node.sh(`mkdir -p .kube; cp /etc/kubernetes/admin.conf .kube/config
    kubectl taint nodes --all node-role.kubernetes.io/control-plane-`);
  const zone = "kubernetes cluster.local {\nkubeconfig .kube/config kubernetes-admin@kubernetes\n}";
  await node.sh("cat >Corefile", `. {\n${zone}\n}\n`);
  await node.start("coredns", "coredns");
  const anyNode = { matchExpressions: [{ key: "kubernetes.io/hostname", operator: "Exists" }] };
  const items = Array.from({ length: volumes }, (_, index) => ({
    apiVersion: "v1",
    kind: "PersistentVolume",
    metadata: { name: `volume-${index}` },
    spec: {
      capacity: { storage: "20Gi" },
      accessModes: ["ReadWriteOnce", "ReadWriteMany"],
      local: { path: `${node.directory}/volumes/${index}` },
      nodeAffinity: { required: { nodeSelectorTerms: [anyNode] } },
    },
  }));
  await node.sh(
    `mkdir -p ${items.map(({ spec }) => spec.local.path).join(" ")}; kubectl create -f -`,
    JSON.stringify({ apiVersion: "v1", kind: "List", items }),
  );
}

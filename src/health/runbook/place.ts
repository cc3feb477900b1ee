/** How a host is run (by systemd, in a pod, etc.), and the advice that depends on that. */
import { ctlLine, shellLine } from "#base";

export const RUNNERS = ["process", "systemd", "pod", "kubeadm"] as const;

export interface Place {
  /** What starts the process. "kubeadm" means a static pod, and "pod" any other Kubernetes pod. */
  readonly runner: (typeof RUNNERS)[number];
  /** Whether the host runs `holdfast agent`. */
  readonly isFleet: boolean;
  /** The pod's namespace. */
  readonly namespace?: string | undefined;
}

interface Subject {
  readonly name: string;
  readonly id: string;
  /** How the member is run. Undefined if no member reports this; etcd members never do. */
  readonly place?: Place | undefined;
}

/**
 * Builds a kubectl command with an explicit namespace, because a copy of the cluster in another
 * namespace has the same pod and volume names. If the namespace is unknown, the command has an
 * uppercase placeholder, which cannot match a real namespace.
 */
function kubectl({ namespace = "NAMESPACE" }: Place, ...words: string[]): string {
  return shellLine("kubectl", ...words, `--namespace=${namespace}`);
}

/** The pod name, or a placeholder if it is invalid: kubectl would parse `--all` as a flag. */
function podOf(name: string): string {
  return /^[a-z0-9][a-z0-9.-]*$/.test(name) ? name : "POD";
}

/** Returns advice on how to check whether the member's process is running. */
export function inspection({ name, place }: Omit<Subject, "id">): string {
  switch (place?.runner) {
    case "systemd":
      return "check the network, and `systemctl status holdfast` on its host";
    case "pod":
      return `check the network, and \`${kubectl(place, "describe", "pod", podOf(name))}\``;
    case "kubeadm":
      return "check the network, and `crictl ps -a --name etcd` on its node";
    default:
      return "check its process and the network";
  }
}

/** How to replace a member whose host or disk is lost. */
export function replacement({ name, id, place }: Subject): string {
  const byCommand = `run \`${ctlLine("member replace", [id])}\``;
  if (place === undefined)
    return `start another host if this is a fleet, and otherwise ${byCommand}`;
  if (place.runner === "kubeadm") {
    return (
      `run \`${ctlLine("member remove", [id])}\`, and add a node with ` +
      "`kubeadm join --control-plane`"
    );
  }
  if (!place.isFleet) return byCommand;
  if (place.runner !== "pod") return "start another host, which the fleet then puts in its place";
  const volume = kubectl(place, "delete", "pvc", `data-${podOf(name)}`, "--wait=false");
  return `run \`${volume}\` and \`${kubectl(place, "delete", "pod", podOf(name))}\``;
}

/**
 * Returns a note that says where the server's flags are configured. It is appended to any advice
 * that asks the operator to change a flag.
 */
export function flagsAt(place: Place | undefined): string {
  switch (place?.runner) {
    case "systemd":
      return " (flags are set in the unit's environment file, such as /etc/holdfast/holdfast.env)";
    case "pod":
      return " (flags are set in the chart's values or the pod's arguments)";
    case "kubeadm":
      return " (flags are set in /etc/kubernetes/manifests/etcd.yaml on each node)";
    default:
      return "";
  }
}

/** Advice for recovering after a majority of the voters is permanently lost. */
export function recovery(place: Place | undefined): string {
  if (place?.runner === "kubeadm") {
    return "restore a snapshot (docs/operating/kubeadm.md#restore-a-kubeadm-cluster)";
  }
  if (place?.runner === "pod" && place.isFleet) {
    return "recover with `holdfast disaster` in a surviving pod (docs/operating/kubernetes.md)";
  }
  return "see `holdfast disaster --help`";
}

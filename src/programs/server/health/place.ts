/**
 * Detects how this process is run (systemd, a pod and so on), so that findings give advice that
 * fits.
 */
import type { Place } from "#runbook";
import type { ServerConfig } from "../config/config.ts";

/** How the path of etcd's CA file ends under kubeadm, unless kubeadm was given --cert-dir. */
const KUBEADM_CA = "/pki/etcd/ca.crt";

export function placeOf(
  { flags, name }: Pick<ServerConfig, "flags" | "name">,
  isFleet: boolean,
  { env, ppid }: Pick<NodeJS.Process, "env" | "ppid"> = process,
): Place {
  if (!isFleet && flags["peer-trusted-ca-file"].endsWith(KUBEADM_CA)) {
    return { runner: "kubeadm", isFleet };
  }
  if (env["KUBERNETES_SERVICE_HOST"] || env["POD_NAME"] === name) {
    return { runner: "pod", isFleet, namespace: env["POD_NAMESPACE"] || undefined };
  }
  // INVOCATION_ID alone does not prove that this is a systemd service: every descendant of a
  // service inherits it, even a shell in a terminal.
  const isService = env["INVOCATION_ID"] && (ppid === 1 || env["NOTIFY_SOCKET"]);
  return { runner: isService ? "systemd" : "process", isFleet };
}

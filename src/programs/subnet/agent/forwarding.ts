/**
 * Checks that IP forwarding is enabled, which containers need to reach other hosts. The probes
 * between hosts cannot detect this fault, because their packets are not forwarded.
 */
import type { KernelState } from "../kernel/kernel.ts";
import type { Files } from "./ports.ts";

/**
 * Describes disabled IP forwarding and its fix, or returns undefined. A host without containers
 * always passes, because the CNI plugin enables forwarding when it sets up the first container.
 */
export async function forwardingFault(
  files: Files,
  { links }: KernelState,
  bridge: string,
  hasV6: boolean,
): Promise<string | undefined> {
  if (!links.some(({ master }) => master === bridge)) return undefined;
  const addresses = links.find(({ name }) => name === bridge)?.addresses ?? [];
  const families = new Set(addresses.map(({ network }) => network.family));
  const isOff = async (path: string): Promise<boolean> =>
    (await files.read(`/proc/sys/net/${path}/forwarding`))?.trim() === "0";
  const settings: string[] = [];
  // For IPv4, check the bridge: the kernel uses the setting of the interface on which a packet
  // arrives. The suggested ip_forward enables forwarding on all interfaces.
  if (families.has(4) && (await isOff(`ipv4/conf/${bridge}`)))
    settings.push("net.ipv4.ip_forward=1");
  if (hasV6 && families.has(6) && (await isOff("ipv6/conf/all")))
    settings.push("net.ipv6.conf.all.forwarding=1");
  if (settings.length === 0) return undefined;
  return (
    `IP forwarding is off, so the containers on ${bridge} reach no other host; ` +
    `run "sysctl -w ${settings.join(" ")}", and set the same in /etc/sysctl.d`
  );
}

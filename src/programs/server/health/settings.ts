/**
 * Detects unsafe or broken settings of a member, such as an exposed peer port. The findings appear
 * in its log, in `holdfast health` and in the console.
 */
import { diagnose, type Finding, findingText } from "#runbook";
import type { ServerConfig } from "../config/config.ts";
import { ownCertificateFindings } from "../listeners/certificate-findings.ts";
import { agentExposure, harmfulPeerExposure, peerExposure } from "../listeners/peer-exposure.ts";
import type { PeerPorts } from "../listeners/peer-ports.ts";
import { transitionStep } from "../listeners/transition-step.ts";
import type { Feature } from "../parts/feature.ts";
import type { Running } from "../parts/needs.ts";

/**
 * Findings about an agent's exposed peer port. The agent logs them itself at startup, since a
 * standby has no member to do so.
 */
export function agentFindings(config: ServerConfig): Finding[] {
  return config.peerTls.movesFrom === undefined ? agentExposure(config) : [];
}

/**
 * Returns a finding if --cluster-secret-file has become unusable since startup. It is not logged
 * here, because ClusterSecret already logs the failure.
 */
export function secretFileFindings(name: string, secret: PeerPorts["secret"]): Finding[] {
  const failure = secret?.failure;
  return failure === undefined ? [] : [diagnose("secret-file-unusable", { name, failure })];
}

/**
 * Findings about the host's secret file and certificate files. Generated certificates are not
 * checked, since they are renewed automatically.
 */
export function tlsFileFindings(
  { name, clientTls, peerTls }: ServerConfig,
  ports: Pick<Running["ports"], "tls">,
  peerPorts: Pick<PeerPorts, "secret" | "tls">,
): Finding[] {
  return [
    ...secretFileFindings(name, peerPorts.secret),
    ...ownCertificateFindings(name, clientTls.files && ports.tls, Date.now()),
    ...ownCertificateFindings(name, peerTls.files && peerPorts.tls, Date.now(), true),
  ];
}

/**
 * Logs unsafe settings at startup. They are checked again for each health report, since auth can be
 * turned on or off at run time.
 */
export function startSettings(running: Running): Feature {
  const { config, logger, member, ports, peerPorts, isAgent } = running;
  const { name, listenPeerUrls } = config;
  const fromAgent = isAgent ? agentFindings(config) : [];
  // Whether a warning from the agent or about --tls-transition already reports the exposed peer
  // port.
  const isCovered = fromAgent.length > 0 || config.peerTls.movesFrom !== undefined;
  const settings = { name, listenPeerUrls, clientTls: ports.tls, peerTls: peerPorts.tls };
  const exposure = (find: typeof peerExposure): Finding[] =>
    isCovered ? [] : find({ ...settings, isAuthEnabled: member.auth.store.isEnabled });
  for (const finding of exposure(peerExposure)) logger.warn(findingText(finding));
  const findings = (): Finding[] => [
    ...fromAgent,
    ...exposure(harmfulPeerExposure),
    ...transitionStep({
      config,
      peers: member.members().filter(({ id }) => id !== member.id),
      dialled: peerPorts.dialled,
      hasStandbys: isAgent,
      oldClients: ports.oldClients.addresses(),
    }),
  ];
  return { service: undefined, close: undefined, findings, metrics: undefined };
}

/** Checks the certificates of forwarded calls as the client port checks those of a handshake. */
import { errorText } from "#base";
import { keptChainOf, refusalOfChain } from "#host";
import type { Clock, PeerInfo } from "#io";
import type { ForwardedCertificates } from "#rpc";
import type { ClientPorts } from "./client-ports.ts";

/** How long a verdict is reused. Parsing and verifying a chain costs more than serving a call. */
const VERDICT_MS = 250;

export function forwardedCertificates(
  { tls, nextTls }: Pick<ClientPorts, "tls" | "nextTls">,
  clock: Clock,
): ForwardedCertificates | undefined {
  const material = tls ?? nextTls;
  if (material === undefined) return undefined;
  const chains = new WeakMap<PeerInfo, string>();
  const verdicts = new Map<string, string | undefined>();
  let clearAtMs = 0;
  const check = (chain: string): string | undefined => {
    try {
      return refusalOfChain(chain.split(","), material, nextTls);
    } catch (error) {
      return `its certificate cannot be read: ${errorText(error)}`;
    }
  };
  return {
    chainOf(peer) {
      const chain = chains.get(peer) ?? keptChainOf(peer).join(",");
      chains.set(peer, chain);
      return chain;
    },
    refusalOf(chain) {
      const nowMs = clock.monotonicMs();
      if (nowMs >= clearAtMs) {
        verdicts.clear();
        clearAtMs = nowMs + VERDICT_MS;
      }
      if (!verdicts.has(chain)) verdicts.set(chain, check(chain));
      return verdicts.get(chain);
    },
  };
}

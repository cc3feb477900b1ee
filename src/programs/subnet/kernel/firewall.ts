/**
 * Masquerading and forwarding rules, in the chains and tables that flanneld uses, so that either
 * program can take over from the other. Each update is one transaction: no packet sees half of it.
 */
import type { Family } from "#subnet-store";
import type { FirewallRules } from "./kernel.ts";
import { MissingToolError, runTool } from "./run-tool.ts";

/** kube-proxy marks the packets that it masquerades itself. */
const KUBE_PROXY_MARK = "0x4000";
const MULTICAST = { 4: "224.0.0.0/4", 6: "ff00::/8" } as const;

/** A firewall rule. A leading "!" negates an address. */
interface Rule {
  readonly source?: string;
  readonly destination?: string;
  readonly isMarked?: boolean;
  readonly verdict: "accept" | "return" | "masquerade";
}

interface Tool {
  /** Lists the agent's rules as iptables or nft prints them. Returns "" if there are none. */
  list(family: Family): Promise<string>;
  write(rules: FirewallRules, listed: string): Promise<unknown>;
}

function natRules({ network, subnet, masquerade }: FirewallRules): Rule[] {
  if (masquerade === "off") return [];
  const [all, local] = [network.text, subnet.text];
  return [
    { isMarked: true, verdict: "return" },
    // Do not masquerade traffic between local containers and the container network. Traffic that
    // only passes through, as after a DNAT, is masqueraded below so that replies return here.
    { source: local, destination: all, verdict: "return" },
    { source: all, destination: local, verdict: "return" },
    // Local containers see the real address of a client outside the network.
    { source: `!${all}`, destination: local, verdict: "return" },
    { source: all, destination: `!${MULTICAST[network.family]}`, verdict: "masquerade" },
    // Replies from containers on other hosts must come back through this host.
    { source: `!${all}`, destination: all, verdict: "masquerade" },
  ];
}

function forwardRules({ network, acceptForwarding }: FirewallRules): Rule[] {
  if (!acceptForwarding) return [];
  return [
    { source: network.text, verdict: "accept" },
    { destination: network.text, verdict: "accept" },
  ];
}

const IPTABLES_CHAINS = [
  { table: "nat", hook: "POSTROUTING", chain: "FLANNEL-POSTRTG", comment: "masq", of: natRules },
  { table: "filter", hook: "FORWARD", chain: "FLANNEL-FWD", comment: "forward", of: forwardRules },
] as const;

function iptablesRule({ source, destination, isMarked, verdict }: Rule, isRandom: boolean): string {
  const match = (flag: string, text: string | undefined): string =>
    text?.replace(/^(!?)(.*)/, `$1 ${flag} $2 `) ?? "";
  const mark = isMarked ? `-m mark --mark ${KUBE_PROXY_MARK}/${KUBE_PROXY_MARK} ` : "";
  const random = verdict === "masquerade" && isRandom ? " --random-fully" : "";
  const addresses = match("-s", source) + match("-d", destination);
  return `${addresses}${mark}-j ${verdict.toUpperCase()}${random}`;
}

const iptablesOf = (family: Family): string => (family === 4 ? "iptables" : "ip6tables");

const IPTABLES: Tool = {
  async list(family) {
    const saved = await runTool(`${iptablesOf(family)}-save`, []);
    const lines = saved.split("\n").filter((text) => /FLANNEL-(POSTRTG|FWD)\b/.test(text));
    return lines.map((text) => text.replace(/ \[\d+:\d+\]$/, "")).join("\n");
  },
  write(rules, listed) {
    const script = IPTABLES_CHAINS.flatMap(({ table, hook, chain, comment, of }) => {
      const wanted = of(rules).map((rule) => iptablesRule(rule, rules.masquerade !== "plain"));
      if (wanted.length === 0 && !listed.includes(chain)) return [];
      const jump = `-A ${hook} -m comment --comment "flanneld ${comment}" -j ${chain}`;
      const body = wanted.map((rule) => `-A ${chain} ${rule}`);
      if (!listed.includes(jump)) body.push(jump);
      // Declaring a chain flushes it, even with --noflush.
      return [`*${table}`, `:${chain} - [0:0]`, ...body, "COMMIT"];
    });
    const program = `${iptablesOf(rules.network.family)}-restore`;
    return runTool(program, ["--noflush", "--wait", "5"], `${script.join("\n")}\n`);
  },
};

const NFTABLES_CHAINS = [
  { chain: "postrtg", hook: "type nat hook postrouting priority 100", of: natRules },
  { chain: "forward", hook: "type filter hook forward priority 0", of: forwardRules },
] as const;

const protocolOf = (family: Family): string => (family === 4 ? "ip" : "ip6");
const tableOf = (family: Family): string => `${protocolOf(family)} flannel-ipv${family}`;

function nftablesRule(rule: Rule, { network, masquerade }: FirewallRules): string {
  const match = (field: string, text: string | undefined): string =>
    text === undefined ? "" : `${protocolOf(network.family)} ${field} ${text.replace("!", "!= ")} `;
  const mark = rule.isMarked ? `meta mark & ${KUBE_PROXY_MARK} != 0 ` : "";
  const random = rule.verdict === "masquerade" && masquerade !== "plain" ? " fully-random" : "";
  const addresses = match("saddr", rule.source) + match("daddr", rule.destination);
  return `${addresses}${mark}${rule.verdict}${random}`;
}

const NFTABLES: Tool = {
  async list(family) {
    const table = `table ${tableOf(family)}`;
    const tables = await runTool("nft", ["list", "tables"]);
    return tables.includes(table) ? await runTool("nft", ["list", ...table.split(" ")]) : "";
  },
  write(rules, listed) {
    const table = tableOf(rules.network.family);
    const script = NFTABLES_CHAINS.flatMap(({ chain, hook, of }) => {
      const wanted = of(rules).map(
        (rule) => `add rule ${table} ${chain} ${nftablesRule(rule, rules)}`,
      );
      if (wanted.length === 0 && !listed.includes(`chain ${chain}`)) return [];
      return [
        `add chain ${table} ${chain} { ${hook}; }`,
        `flush chain ${table} ${chain}`,
        ...wanted,
      ];
    });
    return runTool("nft", ["-f", "-"], `add table ${table}\n${script.join("\n")}\n`);
  },
};

async function listIfInstalled(tool: Tool, family: Family): Promise<string | undefined> {
  try {
    return await tool.list(family);
  } catch (error) {
    if (error instanceof MissingToolError) return undefined;
    throw error;
  }
}

export class Firewall {
  /**
   * For each address family: the rules last written, the tool that wrote them, and the tool's
   * listing right afterwards. A different listing later means that the rules were changed.
   */
  readonly #written = new Map<Family, { wanted: string; tool: Tool | undefined; listed: string }>();

  /**
   * Installs the rules unless they are already in place. Resolves to true if they had to be
   * rewritten because another program changed them.
   */
  async ensure(rules: FirewallRules): Promise<boolean> {
    const { family } = rules.network;
    const wanted = JSON.stringify([natRules(rules), forwardRules(rules), rules.useNftables]);
    const written = this.#written.get(family);
    const isRepeat = written?.wanted === wanted;
    if (isRepeat && written.listed === ((await written.tool?.list(family)) ?? "")) return false;
    const tool = await this.#write(rules);
    this.#written.set(family, { wanted, tool, listed: (await tool?.list(family)) ?? "" });
    return isRepeat;
  }

  /**
   * Writes the rules with the preferred tool, iptables or nft, and empties this agent's chains in
   * the other tool.
   */
  async #write(rules: FirewallRules): Promise<Tool | undefined> {
    const none: FirewallRules = { ...rules, masquerade: "off", acceptForwarding: false };
    const isWanted = rules.masquerade !== "off" || rules.acceptForwarding;
    let used: Tool | undefined;
    for (const tool of rules.useNftables ? [NFTABLES, IPTABLES] : [IPTABLES, NFTABLES]) {
      const listed = await listIfInstalled(tool, rules.network.family);
      if (listed === undefined) continue;
      if (isWanted && used === undefined) {
        await tool.write(rules, listed);
        used = tool;
      } else if (listed !== "") await tool.write(none, listed);
    }
    // Fail only if masquerading is wanted. On a host with neither iptables nor nft, nothing drops
    // forwarded packets, so the forwarding rules are not needed.
    if (used === undefined && rules.masquerade !== "off") {
      throw new MissingToolError("--ip-masq needs iptables or nft, and neither is on PATH");
    }
    return used;
  }
}

/**
 * The metrics, read from the source text because no single process exports all of them. In a file
 * that imports #prometheus, every string that looks like a metric name must be a definition that
 * this file can parse. host-metrics.test.ts compares the result with what a member exports.
 */
import { prose, sentence } from "./markdown.ts";
import { sources } from "./source.ts";

interface Definition {
  readonly name: string;
  readonly type: string;
  readonly help: string;
}

const NAME =
  /(?=["`])(?<!\/\/.*|^ *\/?\*.*)["`]((?:etcd|holdfast|grpc|process|os|flannel_watchdog)_\w*)/gm;
/** What follows the name: the help text, and in an object the type or a histogram's bounds. */
const AFTER = /^",\s*(?:help:\s*)?"([^"]+)"(?:,\s*(?:type: "(\w+)"|(bounds):))?/;
/** Otherwise the type is in the name or the first argument of the function that is called. */
const BEFORE = /(counter|gauge|histogram)\w*["(][\w\s,{:]*$/i;

/** A metric is listed in the first section that matches its name. */
const SECTIONS: Readonly<Record<string, RegExp>> = {
  "Server and Raft":
    /^etcd_(server|cluster|debugging_(server|auth))_|^holdfast_(leader|election|replica|server)_/,
  "Health and repair": /^holdfast_(health|repair|digest|quarantined|verif)/,
  "Keys, watches and leases": /^etcd_(mvcc|debugging)_/,
  Disk: /^(etcd|holdfast)_(disk|snap)_/,
  "Network and gRPC": /^(etcd_network|grpc|holdfast_(peer|connections|tls))_/,
  "Memory, load and quotas": /^holdfast_(memory|scheduler|maintenance|quota)/,
  Backups: /^holdfast_backup_/,
  "Audit log and tracing": /^holdfast_(audit|trace)_/,
  Process: /^(process|os)_/,
  Fleet: /^holdfast_fleet_/,
  Guard: /^holdfast_guard_/,
  Subnet: /^(holdfast_subnet|flannel)_/,
  Other: /^/,
};

function parse({ 0: matched, 1: name = "", input, index }: RegExpExecArray): Definition {
  const [, help, field, bounds] = AFTER.exec(input.slice(index + matched.length)) ?? [];
  const type = bounds
    ? "histogram"
    : (field ?? BEFORE.exec(input.slice(0, index).slice(-200))?.[1]);
  if (help !== undefined && type !== undefined) return { name, type, help };
  throw new Error(
    `cannot parse the metric ${name}; write gauge("full_name", "Help.", ...) or ` +
      "{ name, help, type }, with string literals",
  );
}

function entry({ name, type, help }: Definition): string[] {
  return [`### \`${name}\``, prose(`${sentence(type)} ${help}`)];
}

export function metrics(): string[] {
  const all = sources("src/**/*.ts")
    .filter((source) => source.includes('from "#prometheus"'))
    // Join the string literals of a help text that spans several lines.
    .map((source) => source.replaceAll(/" \+\s+"/g, ""))
    .flatMap((source) => Array.from(source.matchAll(NAME), parse))
    .toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const titles = Object.keys(SECTIONS);
  const groups = Map.groupBy(all, ({ name }) => titles.find((one) => SECTIONS[one]?.test(name)));
  return titles.flatMap((title) => {
    const listed = groups.get(title);
    return listed === undefined ? [] : [`## ${title}`, ...listed.flatMap(entry)];
  });
}

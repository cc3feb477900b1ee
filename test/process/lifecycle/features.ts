/**
 * What a cluster can be set up with. To test a new feature, add a row here and one to promises.ts.
 * Its flags then drift and its paths fail by their declarations, as tables.test.ts demands.
 */
import type { Prng } from "#base";
import { PREVIOUS } from "../../support/harness/release.ts";
import type { Site } from "./site.ts";

/** What the members run, oldest first. `current` is the program under test. */
export const PROGRAMS = ["etcd", PREVIOUS, "current"] as const;
export type Program = (typeof PROGRAMS)[number];

export interface Setup {
  readonly program: Program;
  readonly members: number;
  /** A feature that the program lacks is dormant until an upgrade. */
  readonly features: readonly string[];
}

interface Feature {
  readonly isInEtcd?: boolean;
  /** A cluster has at most one feature of a group. */
  readonly group?: string;
  /** It needs one of these. */
  readonly needs?: readonly string[];
  /** It is never dormant, and only a procedure of its own changes it. */
  readonly isBasic?: boolean;
  /** How often a random cluster has it, if not about every second time. */
  readonly chance?: number;
  /** Server flags, with paths relative to the host's directory. */
  readonly flags?: (host: number, setup: Setup) => string;
  /** Commands to run once all members have the flags. */
  readonly on?: readonly string[];
  /** Commands to run once no member has the flags. */
  readonly off?: readonly string[];
}

const SERVER_CERTIFICATE = "--cert-file=etc/cert.pem --key-file=etc/key.pem";
export const LOG_PERIOD_SECONDS = 4;
const PERIODS = `--backup-log-period=${LOG_PERIOD_SECONDS}s --backup-period=30s`;
export const BUCKET = "s3://bucket-1/prod";
export const BACKUPS = ["directory", "own-directories", "bucket"];
export const DEAD_AFTER_SECONDS = 45;

const schemeOf = (setup: Setup): string => (has(setup, "own-ca", "secret") ? "https" : "http");

export const FEATURES: Readonly<Record<string, Feature>> = {
  fleet: { isBasic: true },
  standby: { needs: ["fleet"], isBasic: true, chance: 0.6 },
  "non-root": { isInEtcd: true, isBasic: true },
  names: { isInEtcd: true, isBasic: true, chance: 0.25 },
  zones: { chance: 0.3, flags: (host) => `--zone=rack-${host}` },
  // site.ts has its flags, which depend on the host's role. A fleet's two sites replace the racks.
  replicas: { chance: 0.3, flags: () => "" },
  "wal-disk": { isInEtcd: true, isBasic: true, chance: 0.3, flags: () => "--wal-dir=wal-disk/wal" },
  witness: { chance: 0.3, flags: () => "--witness-dir=witness-disk/witness" },
  "log-file": { isInEtcd: true, chance: 0.4, flags: () => "--log-outputs=stderr,logs/server.log" },
  "http-port": {
    chance: 0.25,
    flags: (host, setup) => `--listen-client-http-urls=${schemeOf(setup)}://10.0.0.${host}:2382`,
  },
  "own-ca": {
    isInEtcd: true,
    group: "tls",
    isBasic: true,
    flags: () =>
      `${SERVER_CERTIFICATE} --trusted-ca-file=etc/trusted.pem --client-cert-auth ` +
      "--client-crl-file=etc/revoked.crl --peer-cert-file=etc/peer-cert.pem " +
      "--peer-key-file=etc/peer-key.pem --peer-client-cert-file=etc/peer-client-cert.pem " +
      "--peer-client-key-file=etc/peer-client-key.pem --peer-trusted-ca-file=etc/peer-trusted.pem " +
      "--peer-crl-file=etc/peer-revoked.crl --peer-client-cert-auth --peer-cert-allowed-cn=member",
  },
  secret: {
    group: "tls",
    isBasic: true,
    flags: () => "--cluster-secret-file=etc/secret",
  },
  "server-certificate": { needs: ["secret"], flags: () => SERVER_CERTIFICATE },
  auth: {
    isInEtcd: true,
    on: [
      "holdfast ctl user add root:root",
      "holdfast ctl user grant-role root root",
      "holdfast ctl role add app",
      "holdfast ctl role grant-permission app readwrite / --prefix",
      "holdfast ctl user add app:app",
      "holdfast ctl user grant-role app app",
      "holdfast ctl auth enable",
      "export ETCDCTL_USER=root:root",
    ],
    off: [
      "holdfast ctl auth disable",
      "unset ETCDCTL_USER",
      "holdfast ctl user delete root",
      "holdfast ctl user delete app",
      "holdfast ctl role delete app",
    ],
  },
  jwt: {
    isInEtcd: true,
    needs: ["auth"],
    flags: () => "--auth-token=jwt,sign-method=EdDSA,priv-key=etc/token.key",
  },
  quotas: {
    on: [
      "holdfast ctl quota set prefix /limited/ --bytes 1kB",
      "holdfast ctl quota set user app --rate 200",
    ],
    off: ["holdfast ctl quota delete prefix /limited/", "holdfast ctl quota delete user app"],
  },
  "storage-quota": { isInEtcd: true, flags: () => "--quota-backend-bytes=8000000" },
  compression: {
    flags: () => "--value-compression",
    off: ["holdfast ctl defrag"],
  },
  "memory-limit": {
    // The manual's sizing adds 130 MB for backups.
    flags: (_, setup) => `--memory-limit=${has(setup, ...BACKUPS) ? 448 : 320}MiB`,
  },
  priorities: { flags: (host) => `--leader-priority=${100 - host}` },
  "audit-file": {
    group: "audit",
    flags: () => "--audit-log=audit/audit.log --audit-log-maxsize=1",
  },
  "audit-pipe": { group: "audit", flags: () => "--audit-log=-" },
  directory: {
    group: "backups",
    flags: () => `--backup-location=../share/backups ${PERIODS}`,
  },
  "own-directories": {
    group: "backups",
    flags: () => `--backup-location=backup-disk/backups ${PERIODS}`,
  },
  bucket: {
    group: "backups",
    flags: () => `--backup-location=${BUCKET} ${PERIODS}`,
  },
  proxy: { needs: ["bucket"], flags: () => "" },
  encryption: {
    needs: BACKUPS,
    flags: () => "--backup-encrypt-to=$(age-keygen -y key.txt)",
  },
};

export function supports(program: Program, feature: string): boolean {
  return program !== "etcd" || FEATURES[feature]!.isInEtcd === true;
}

/** Whether one of the features is chosen and not dormant. */
export function has(setup: Setup, ...features: string[]): boolean {
  return features.some((name) => setup.features.includes(name) && supports(setup.program, name));
}

export function active(setup: Setup): string[] {
  return setup.features.filter((name) => has(setup, name));
}

export function isPossible({ program, features }: Setup): boolean {
  return features.every((name) => {
    const { group, needs, isBasic } = FEATURES[name]!;
    const rivals = features.filter((other) => group && FEATURES[other]!.group === group);
    const hasNeeds = needs?.some((needed) => features.includes(needed)) ?? true;
    return rivals.length <= 1 && hasNeeds && (!isBasic || supports(program, name));
  });
}

/** Adds the feature, or removes it. */
export function toggled(setup: Setup, feature: string): Setup {
  const others = setup.features.filter((name) => name !== feature);
  return { ...setup, features: setup.features.includes(feature) ? others : [...others, feature] };
}

/** Small clusters are likelier, because they take less CPU time. */
export function randomSetup(random: Prng, programs: readonly Program[] = PROGRAMS): Setup {
  const program = random.chance(0.6) ? "current" : random.pick(programs);
  const members = random.pick([1, 1, 1, 2, 3, 3, 3, 3, 3, 3, 3, 3, 4, 5]);
  const candidates = Object.entries(FEATURES).filter(([, { chance = 0.55 }]) =>
    random.chance(chance),
  );
  // The order decides between the features of a group.
  const ranked = candidates.map(([name, { needs }]) => ({
    name,
    rank: random.below(99) + (needs ? 99 : 0),
  }));
  let setup: Setup = { program, members, features: [] };
  for (const { name } of ranked.sort((a, b) => a.rank - b.rank)) {
    if (isPossible(toggled(setup, name))) setup = toggled(setup, name);
  }
  return setup;
}

/** The flags of a host that depend on no other host, by their names. */
export function flagsOf(setup: Setup, host: number): Map<string, string> {
  const address = `://10.0.0.${host}`;
  const scheme = schemeOf(setup);
  const all = [
    `--data-dir=disk/data --listen-client-urls=${scheme}${address}:2379`,
    `--advertise-client-urls=${scheme}${address}:2379 --listen-peer-urls=${scheme}${address}:2380`,
    `--listen-metrics-urls=http${address}:2381`,
    "--heartbeat-interval=200 --election-timeout=2000 --bcrypt-cost=4",
    has(setup, "fleet") ? `--host-id=h${host} --dead-after=${DEAD_AFTER_SECONDS}s` : "",
    ...active(setup).map((name) => FEATURES[name]!.flags?.(host, setup)),
  ];
  return parseFlags(all.join(" "));
}

/** Of a flag that is given twice, the later counts. */
export function parseFlags(text: string): Map<string, string> {
  const flags = text.split(/(?:^| )--/).slice(1);
  return new Map(
    flags.map((flag) => {
      const [, name = "", value = "true"] = /^([\w-]+)(?:=(.*))?$/.exec(flag.trim())!;
      return [name, value];
    }),
  );
}

/** Runs the `on` or `off` commands of the features. */
export async function switchFeatures(site: Site, features: string[], way: "on" | "off") {
  for (const name of features) await site.sh(...(FEATURES[name]![way] ?? []));
}

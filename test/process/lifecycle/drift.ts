/**
 * One host differs from the others, in each flag on which the server's flag table says that hosts
 * must agree. A choice, a number, a duration or a switch needs no row here.
 */
import assert from "node:assert/strict";
import { type Flag, FLAGS } from "../../../src/programs/server/config/flag-table.ts";
import { DOWN, type Mishap } from "./checks.ts";
import { BACKUPS, flagsOf, has, LOG_PERIOD_SECONDS, type Setup } from "./features.ts";
import { isRefusedEverywhere } from "./promises.ts";
import { Violation } from "./shell.ts";
import type { Role, Site } from "./site.ts";
import { hasPeers, rolesOf, type Step, type Steps, toleratesLoss, uses } from "./step.ts";
import { finishRotation, revoke, rotate } from "./tls-procedures.ts";

interface Drift {
  readonly applies?: (setup: Setup) => boolean;
  /** The flags that the host is restarted with. */
  readonly flags?: string | ((site: Site, host: number) => string);
  /** Changes the host's files first. */
  readonly files?: (site: Site, host: number) => Promise<unknown>;
  /** In place of the findings that name the flag. */
  readonly codes?: readonly [string, ...string[]];
  readonly also?: readonly string[];
  /** The host cannot work with the others. */
  readonly isCutOff?: true;
  /** Checks what must hold in spite of the difference, or ends it. */
  readonly after?: (site: Site) => Promise<unknown>;
}

const SETTINGS = ["settings-changing", "settings-differ"] as const;
export const CUT_OFF = [
  ...DOWN,
  ...["isolated", "peer-disconnected", "report-missing", "standby-unfit"],
  ...["no-quorum", "quorum-unknown"],
] as const;

const ownCa = uses("own-ca");
const withoutSecret = (setup: Setup): boolean => !has(setup, "secret");

/** The operator's files reach every host but this one. */
function distributeExcept(site: Site, host: number): Promise<string> {
  const others = site.machines.filter((each) => each !== host);
  return site.sh(`host distribute ${others.map((each) => `h${each}`).join(" ")}`);
}

const MISSED_REVOCATION: Drift = {
  async files(site, host) {
    await revoke(site, site.hosts[0]!);
    await distributeExcept(site, host);
  },
  codes: ["revocations-missing"],
  async after(site) {
    await site.sleep(15);
    await isRefusedEverywhere(site, site.revoked.at(-1)).catch((error: Error) => {
      throw new Violation("a revocation on one host takes effect on all", error.message);
    });
  },
};

const keepsOldCa = (file: string): Drift => ({
  applies: ownCa,
  files: (site, host) =>
    site.sh(
      "openssl req -x509 -newkey ed25519 -nodes -subj /CN=former -keyout former.key -out former.pem",
      `cat former.pem >>h${host}/etc/${file}`,
    ),
});

/** By flag. After a colon comes the name of a further way in which it can differ. */
const ROWS: Readonly<Record<string, Drift>> = {
  "quota-backend-bytes": { flags: "--quota-backend-bytes=90000000" },
  "auto-compaction-mode": {
    flags: "--auto-compaction-mode=revision --auto-compaction-retention=100000000",
  },
  "auto-compaction-retention": { flags: "--auto-compaction-retention=100h" },
  compat: { flags: "--compat=3.7" },
  cors: { flags: "--cors=https://app.test" },
  "audit-log": { applies: uses("audit-file", "audit-pipe"), flags: "--audit-log=" },
  "auth-token": {
    applies: uses("jwt"),
    files: (site, host) =>
      site.sh(`openssl genpkey -algorithm ed25519 -out h${host}/etc/token.key`),
    flags: "",
  },

  "backup-location": {
    applies: uses(...BACKUPS),
    flags: "--backup-location= --backup-encrypt-to=",
  },
  "backup-retention": { applies: uses(...BACKUPS), flags: "--backup-retention=48h" },
  "backup-encrypt-to": {
    applies: uses("encryption"),
    flags: "--backup-encrypt-to=",
    codes: ["backup-unencrypted", ...SETTINGS],
    async after(site) {
      const before = await site.backupFiles();
      await site.sleep(3 * LOG_PERIOD_SECONDS);
      const plain = (await site.backupFiles()).filter(
        (name) => !before.includes(name) && !name.endsWith(".age"),
      );
      if (plain.length > 0) throw new Violation("no member uploads in the clear", plain.join("\n"));
    },
  },

  "cluster-secret-file": {
    applies: uses("secret"),
    async files(site, host) {
      await rotate(site);
      await distributeExcept(site, host);
    },
    after: finishRotation,
  },
  "cluster-secret-file:revocation": { ...MISSED_REVOCATION, applies: uses("secret") },
  "cluster-secret-file:other": {
    applies: (setup) => has(setup, "secret") && toleratesLoss(setup),
    files: (site, host) =>
      site.sh("rm -f other && holdfast pki init other", `cat other >h${host}/etc/secret`),
    flags: "",
    isCutOff: true,
  },
  "cert-file": { applies: uses("server-certificate"), flags: "--cert-file= --key-file=" },
  "trusted-ca-file": keepsOldCa("trusted.pem"),
  "client-cert-auth": {
    applies: uses("own-ca", "server-certificate"),
    flags: "--client-cert-auth=false",
  },
  "listen-client-urls": {
    applies: uses("own-ca", "secret"),
    flags: (site, host) =>
      `--listen-client-urls=${site.url(host, 2379)},http://10.0.0.${host}:2383`,
  },
  "client-crl-file": { applies: ownCa, flags: "--client-crl-file=" },
  "client-crl-file:revocation": { ...MISSED_REVOCATION, applies: ownCa },
  "client-cert-allowed-hostname": {
    applies: ownCa,
    flags: "--client-cert-allowed-hostname=h1.test",
  },
  "auto-tls": { applies: withoutSecret, flags: "--auto-tls" },
  "cipher-suites": { flags: "--cipher-suites=TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256" },
  "tls-min-version": { flags: "--tls-min-version=TLS1.3" },
  "tls-max-version": { flags: "--tls-max-version=TLS1.3" },
  "peer-cert-file": {
    applies: (setup) => ownCa(setup) && toleratesLoss(setup),
    flags:
      "--peer-cert-file= --peer-key-file= --peer-client-cert-file= --peer-client-key-file= --peer-auto-tls",
    also: ["peer-port-open"],
    isCutOff: true,
  },
  "peer-trusted-ca-file": keepsOldCa("peer-trusted.pem"),
  "peer-client-cert-auth": {
    applies: ownCa,
    flags: "--peer-client-cert-auth=false",
    also: ["peer-port-open"],
  },
  "peer-crl-file": { applies: ownCa, flags: "--peer-crl-file=" },
  "peer-cert-allowed-cn": { applies: ownCa, flags: "--peer-cert-allowed-cn=member,former" },
  "peer-cert-allowed-hostname": {
    applies: ownCa,
    flags: "--peer-cert-allowed-cn= --peer-cert-allowed-hostname=h1.test",
  },
  "peer-auto-tls": { applies: withoutSecret, flags: "--peer-auto-tls" },

  // The member list stands in for the other hosts. A fleet corrects the list instead.
  "initial-advertise-peer-urls": {
    applies: (setup) => !has(setup, "fleet"),
    flags: (site, host) =>
      `--initial-advertise-peer-urls=${site.url(host, 2380).replace(/2380$/, "2390")}`,
    codes: ["peer-url-differs"],
  },
  "advertise-client-urls": {
    applies: (setup) => !has(setup, "standby"),
    flags: (site, host) =>
      `--advertise-client-urls=${site.url(site.servers.find((each) => each !== host)!, 2379)}`,
    codes: ["client-url-shared"],
  },
};

/** Another choice, the next number or duration, or the opposite of a switch. */
function otherValue({ name, kind, default: standard, section, choices }: Flag): Drift {
  if (choices) return { flags: `--${name}=${choices.find((each) => each !== standard)}` };
  assert.match(kind, /^(bool|u?int|duration)$/, `drift.ts needs a row for --${name}`);
  return {
    applies: (setup) => section !== "Agent" || has(setup, "fleet"),
    flags(site, host) {
      const value = flagsOf(site, host).get(name) ?? standard;
      const next = value.replace(/\d+/, (number) => `${Number(number) + 1}`);
      return `--${name}=${kind === "bool" ? value === "false" : next}`;
    },
  };
}

const COMPUTED = Object.fromEntries(
  FLAGS.filter(({ name, agreement }) => agreement !== "none" && !(name in ROWS)).map((flag) => [
    flag.name,
    otherValue(flag),
  ]),
);

async function drift(site: Site, host: number, name: string, row: Drift): Promise<Mishap> {
  const { flags, codes, isCutOff } = row;
  await row.files?.(site, host);
  const changes = typeof flags === "function" ? flags(site, host) : flags;
  if (isCutOff) {
    await site.configure(host, changes);
    await site.sh(`host restart h${host} may-exit`);
    // Any host is down for a moment when it starts.
    await site.sleep(10);
  } else if (changes !== undefined) await site.restart(host, changes);
  const byHand = async (): Promise<void> => {
    await row.after?.(site);
    await site.sh("host distribute");
    if (changes !== undefined) await site.restart(host);
  };
  const serving = site.hosts.filter((each) => !isCutOff || each !== host);
  const also = [...SETTINGS, ...(row.also ?? [])];
  if (isCutOff) return { codes: CUT_OFF, also, about: `h${host}`, victim: host, serving, byHand };
  const about = codes === undefined ? `--${name.split(":")[0]}` : `h${host}`;
  return {
    codes: codes ?? SETTINGS,
    also,
    about,
    victim: host,
    serving,
    byHand,
  };
}

function stepOf(rows: Readonly<Record<string, Drift>>, weight: number): Step {
  return {
    weight,
    applies: hasPeers,
    variants: (setup) =>
      Object.entries(rows).flatMap(([name, { applies }]) => {
        const roles = rolesOf(setup).filter((role) => role !== "follower");
        const kinds = roles.map((role) => (role === "leader" ? "voter" : role));
        return applies?.(setup) === false ? [] : kinds.map((kind) => `${name}/${kind}`);
      }),
    async take(site, { host, variant, random }) {
      const [name = "", kind] = variant.split("/");
      const chosen = kind === "voter" ? host : await site.hostIn(kind as Role, random);
      return await drift(site, chosen, name, rows[name]!);
    },
  };
}

export const DRIFT: Steps = { drift: stepOf(ROWS, 7), "drift-mildly": stepOf(COMPUTED, 2) };

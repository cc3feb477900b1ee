/** The texts of `--help`, `--version` and a usage error. */
import { describeFlag, FLAGS } from "./flag-table.ts";
import { HOLDFAST_VERSION, serverVersionOf } from "./versions.ts";

export const USAGE = `Usage:

  holdfast [flags]
    Start a member.

  holdfast --config-file FILE
    Start a member configured by a YAML or JSON file. Flags and environment variables are ignored.

  holdfast agent --join HOST,... [flags]
    Run one host of a cluster that builds, heals and upgrades itself.

  holdfast dev
    Run a local cluster for development.

  holdfast ctl
    Send requests to a cluster, like etcdctl. A link named etcdctl runs this too.

  holdfast health
    Check the health of every member of a cluster.

  holdfast utl
    Work on snapshots and the files of a stopped member, like etcdutl.

  holdfast disaster DIR...
    After a permanent loss of quorum, compare the surviving members and rebuild from the best.

  holdfast pki
    Set up TLS for a whole cluster from one secret, issue client certificates, and rotate it.

  holdfast guard
    Run a command only while its configuration is fresh, and switch over safely.

  holdfast console
    Browse the cluster, its keys and their history in a web browser.

  holdfast subnet
    Run a flannel-compatible container network. A link named flanneld runs its agent.

  holdfast --version
    Show the version.

  holdfast --help
    Show all server flags. Each command has its own --help.
`;

const EXAMPLES = `Examples:

  holdfast
    A development member with its data in ./default.etcd, serving http://localhost:2379.

  holdfast --name a --data-dir /var/lib/holdfast \\
    --listen-client-urls https://10.0.0.1:2379,http://127.0.0.1:2379 \\
    --advertise-client-urls https://10.0.0.1:2379 \\
    --cert-file server.pem --key-file server.key --trusted-ca-file ca.pem
    A member that requires client certificates from the network, and serves localhost without TLS.

  holdfast --listen-client-urls unix:///run/holdfast.sock \\
    --advertise-client-urls unix:///run/holdfast.sock
    A member that listens on a unix socket.

Every flag can also be set in the environment: --data-dir as ETCD_DATA_DIR. Setting an option
both ways is an error. The --experimental- spellings of etcd 3.4 to 3.6 are accepted too.
`;

const HELP_COLUMNS = 100;

/** Breaks `text` into indented lines that fit the help. */
function wrapped(text: string): string {
  const line = new RegExp(`(.{1,${HELP_COLUMNS - 4}}|\\S+)(?: |$)`, "g");
  return text.replaceAll(line, "    $1\n");
}

export function helpText(): string {
  const parts = [USAGE];
  for (const [section, flags] of Map.groupBy(FLAGS, (flag) => flag.section)) {
    if (section === undefined) continue;
    const lines = flags.map(
      (flag) => `  --${flag.name} '${flag.default}'\n${wrapped(describeFlag(flag))}`,
    );
    parts.push(`${section}:\n\n${lines.join("")}`);
  }
  parts.push(EXAMPLES);
  return parts.join("\n");
}

export function agentHelpText(): string {
  const flags = FLAGS.filter(({ section, name }) => section === "Agent" || name === "zone").map(
    (flag) => `  --${flag.name} '${flag.default}'\n${wrapped(describeFlag(flag))}`,
  );
  return `Usage: holdfast agent --join HOST,... [flags]

Runs one host of a fleet. Give every host the same command. The agents create the cluster, grow it,
and replace dead members from standbys. "holdfast ctl fleet" shows and steers them.

${flags.join("")}
The server's flags (holdfast --help) apply too. --name defaults to the host name, and --data-dir to
/var/lib/holdfast.

Example:

  holdfast agent --size 3 --bootstrap-expect 3 --join 10.0.0.1,10.0.0.2,10.0.0.3 \\
    --cluster-secret-file cluster.secret
`;
}

/** The output of --version. Tools parse its first line to decide which flags to pass. */
export function versionText(minorVersion: number): string {
  return (
    `etcd Version: ${serverVersionOf(minorVersion)}\n` +
    `Git SHA: holdfast-${HOLDFAST_VERSION}\n` +
    `Go Version: none (Node.js ${process.version})\n` +
    `Go OS/Arch: ${process.platform}/${process.arch === "x64" ? "amd64" : process.arch}\n` +
    `Holdfast Version: ${HOLDFAST_VERSION}\n`
  );
}

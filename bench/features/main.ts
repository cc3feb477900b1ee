/** `npm run bench:features`: builds the servers and the load in this directory, and runs it. */
import { execFileSync, spawnSync } from "node:child_process";
import { globSync, mkdirSync, mkdtempDisposableSync, realpathSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { buildSync } from "esbuild";
import { argumentsOf, positive } from "../../test/support/harness/arguments.ts";
import { etcdBinaries, goModuleDirectory } from "../../test/support/harness/etcd-binaries.ts";
import { ROOT, runInForeground, setUp } from "../../tools/build/setup.mjs";

const USAGE = `npm run bench:features -- [options] [ROW or 'PATTERN*']...
  --list               print the names of the rows
  --scale N            multiply the sizes (default 1)
  --without-etcd       measure Holdfast alone
  --holdfast FILE      the bin/holdfast of another build (default: build this checkout)
  --profile DIR        save CPU profiles: ROW.pb.gz of the member, *.cpuprofile of clients
  --profile-seconds N  the length of the member's profiles (default 5)
  --row-seconds N      the time after which a row fails (default 120)
  --port-base N        use the seven ports above this one (default 23500)`;

/** Rows that open thousands of connections need more ports than the host may have free. */
const OWN_NETWORK = [
  "ip link set lo up",
  "echo 40000 60000 >/proc/sys/net/ipv4/ip_local_port_range",
  "echo 1 >/proc/sys/net/ipv4/tcp_tw_reuse",
].join(" && ");
const MAKE_KEYS = [
  "req -x509 -newkey rsa:2048 -nodes -keyout tls.key -out tls.crt -days 1 -subj /CN=bench " +
    "-addext subjectAltName=IP:127.0.0.1",
  "genrsa -out rsa.key 2048",
  "rsa -in rsa.key -pubout -out rsa.pub",
];

const { values: flags, positionals: rows } = argumentsOf(
  {
    list: { type: "boolean", default: false },
    scale: { type: "string", default: "1" },
    "without-etcd": { type: "boolean", default: false },
    holdfast: { type: "string" },
    profile: { type: "string" },
    "profile-seconds": { type: "string", default: "5" },
    "row-seconds": { type: "string", default: "120" },
    "port-base": { type: "string", default: "23500" },
  },
  USAGE,
);
const holdfast = realpathSync(flags.holdfast ?? join(ROOT, "bin/holdfast"));
const hasEtcd = !flags.list && !flags["without-etcd"];
/** The `options` of main.go. */
const options = {
  rows,
  list: flags.list,
  scale: positive("scale", flags.scale, USAGE),
  rowSeconds: positive("row-seconds", flags["row-seconds"], USAGE),
  portBase: positive("port-base", flags["port-base"], USAGE),
  holdfast,
  node: process.execPath,
  library: join(holdfast, "../../dist/client/index.mjs"),
  etcd: hasEtcd ? etcdBinaries("3.7").etcd : "",
  etcdWithV2: hasEtcd ? etcdBinaries("3.5").etcd : "",
  profile: flags.profile === undefined ? "" : resolve(flags.profile),
  profileSeconds: positive("profile-seconds", flags["profile-seconds"], USAGE),
};

function buildLoad(file: string): void {
  const sources = globSync(join(import.meta.dirname, "*.go"));
  execFileSync("go", ["build", "-buildvcs=false", "-o", file, ...sources], {
    cwd: goModuleDirectory("3.7"),
    env: { ...process.env, CGO_ENABLED: "0", GOWORK: "off" },
    stdio: "inherit",
  });
}

/** The command, in a network namespace of its own if this user may make one. */
function isolated(command: readonly [string, ...string[]]): readonly [string, ...string[]] {
  const shell = ["--net", "sh", "-c"];
  if (spawnSync("unshare", [...shell, OWN_NETWORK]).status !== 0) return command;
  return ["unshare", ...shell, `${OWN_NETWORK} && exec "$@"`, "sh", ...command];
}

if (!flags.list && flags.holdfast === undefined && !setUp()) process.exit(1);
if (hasEtcd) {
  const builder = join(ROOT, "test/etcd/build.ts");
  execFileSync(process.execPath, [builder, "3.7", "3.5"], { stdio: "inherit" });
}
if (options.profile !== "") mkdirSync(options.profile, { recursive: true });

using directory = mkdtempDisposableSync(join(tmpdir(), "holdfast-features-"));
process.chdir(directory.path);
buildLoad(resolve("load"));
for (const words of MAKE_KEYS) execFileSync("openssl", words.split(" "), { stdio: "pipe" });
// Stripping the types at each start would count as the library's CPU time.
buildSync({
  entryPoints: [join(import.meta.dirname, "library.ts")],
  outfile: resolve("library.mjs"),
});
delete process.env.ETCDCTL_API;
const [program, ...args] = isolated(["./load", JSON.stringify(options)]);
process.exitCode = await runInForeground(program, args, process.env);

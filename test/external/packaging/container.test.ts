/**
 * The Dockerfile, built by Buildah on debootstrap bases, and the services of compose.yaml, run by
 * crun. No registry of images is needed, and npm reads only this machine's cache.
 */
import assert from "node:assert/strict";
import { cpSync, mkdirSync, readFileSync, realpathSync } from "node:fs";
import { dirname, join } from "node:path";
import { after, before, describe, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { parse } from "yaml";
import {
  Background,
  type CommandResult,
  poll,
  ROOT,
  run,
  temporaryDirectory,
} from "../../support/harness/process.ts";
import { must, rootFileSystem, skipWithout } from "./root-file-system.ts";
import { IsolatedNetwork, Sandbox } from "./sandbox.ts";

const WAIT_MS_MAX = 240_000;
const BUILD_MS_MAX = 1_800_000;
/** Managing cgroups, and Buildah's default limits, need CAP_SYS_RESOURCE, which CI may lack. */
const RUNTIME = ["--runtime=crun", "--runtime-flag=cgroup-manager=disabled"];
const LIMITS = ["--ulimit=nofile=4096:4096", "--ulimit=nproc=4096:4096"];
const COMPOSE = join(ROOT, "deploy/compose");

interface Service {
  readonly image: string;
  readonly build?: { readonly context: string; readonly dockerfile: string };
  readonly hostname?: string;
  readonly entrypoint?: readonly string[];
  readonly command: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  readonly volumes: readonly string[];
  readonly healthcheck: { readonly test: readonly string[] };
}

const { services } = parse(readFileSync(join(COMPOSE, "compose.yaml"), "utf8"), {
  merge: true,
}) as { services: Record<string, Service> };
/** The service that creates the cluster secret, and exits. */
const SETUP = "secret";
const NAMES = Object.keys(services).filter((name) => name !== SETUP);

test("compose.yaml: the services share one image → only the first builds it", () => {
  const all = Object.values(services);
  assert.equal(new Set(all.map(({ image }) => image)).size, 1);
  const builders = Object.keys(services).filter((name) => services[name]?.build !== undefined);
  assert.deepEqual(builders, [SETUP]);
});

const skip = skipWithout({
  buildah: "buildah",
  crun: "crun",
  debootstrap: "debootstrap",
  ip: "iproute2",
});

describe("container image", { skip }, () => {
  let directory: string;
  let config: { Entrypoint: string[]; StopSignal: string; User: string };
  const networks = new Map<string, string>();
  const running = new Map<string, { sandbox: Sandbox; process: Background }>();

  const buildahCommand = (...args: string[]): string[] => [
    ...["buildah", "--storage-driver=overlay", `--root=${directory}/storage`],
    ...[`--runroot=${directory}/run`, ...args],
  ];

  async function attempt(...args: string[]): Promise<CommandResult> {
    const sandbox = new Sandbox();
    const shell = sandbox.shellArguments(buildahCommand(...args));
    const result = await run("sh", shell, { deadlineMs: BUILD_MS_MAX });
    sandbox.dispose();
    return result;
  }

  async function buildah(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await attempt(...args);
    assert.equal(code, 0, `buildah ${args.join(" ")}:\n${stdout}${stderr}`);
    return stdout.trim();
  }

  /** Stand-ins for debian:bookworm-slim and node:26-bookworm-slim. */
  async function buildBases(): Promise<void> {
    const container = await buildah("from", "scratch");
    await buildah("add", container, rootFileSystem("minimal"), "/");
    await buildah("config", "--env=PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", container);
    await buildah("commit", "--disable-compression", "--rm", container, "base");
    const local = join(directory, "local");
    const npm = realpathSync(must("sh", "-c", "command -v npm").trim());
    cpSync(dirname(dirname(npm)), join(local, "lib/npm"), { recursive: true });
    cpSync(process.execPath, join(local, "bin/node"));
    must("ln", "-s", "../lib/npm/bin/npm-cli.js", join(local, "bin/npm"));
    const builder = await buildah("from", "--pull-never", "base");
    await buildah("add", builder, local, "/usr/local");
    // Only the builder has it, as Node.js's own image does.
    const libatomic = "/usr/lib/x86_64-linux-gnu/libatomic.so.1";
    await buildah("add", builder, realpathSync(libatomic), libatomic);
    const registry = must("npm", "config", "get", "registry").trim();
    const settings = [`--env=npm_config_registry=${registry}`, "--env=npm_config_offline=true"];
    await buildah("config", ...settings, builder);
    await buildah("commit", "--disable-compression", "--rm", builder, "builder");
  }

  /** The arguments that run `command` with the service's host name, network and volume. */
  function inService(name: string, container: string, command: readonly string[]): string[] {
    const { hostname = name, environment = {}, volumes } = services[name] as Service;
    return [
      ...["run", ...RUNTIME, "--cap-drop=all", `--hostname=${hostname}`],
      `--network=${networks.get(name)}`,
      ...Object.entries(environment).map(([key, value]) => `--env=${key}=${value}`),
      ...volumes.map((volume) => `--volume=${directory}/${volume}`),
      ...[container, "--", ...command],
    ];
  }

  function start(name: string): void {
    const command = [...config.Entrypoint, ...(services[name] as Service).command];
    const sandbox = new Sandbox();
    const shell = sandbox.shellArguments(buildahCommand(...inService(name, name, command)));
    running.set(name, { sandbox, process: new Background("sh", shell) });
  }

  /** As `docker compose exec`, but in a second container on the service's network. */
  const exec = (name: string, ...command: string[]) =>
    attempt(...inService(name, "tools", command));

  /** Asks only the service's own member. A flag would conflict with the service's variable. */
  const etcdctl = (name: string, ...args: string[]) =>
    exec(name, "env", "ETCDCTL_ENDPOINTS=https://127.0.0.1:2379", "etcdctl", ...args);

  async function voters(name: string): Promise<string[]> {
    const { stdout } = await etcdctl(name, "member", "list");
    return [...stdout.matchAll(/, started, (\w+), .*, false$/gm)].map(([, voter = ""]) => voter);
  }

  async function until(what: string, probe: () => Promise<boolean>): Promise<void> {
    // Each probe starts a container.
    const slowly = () => delay(1_000).then(probe);
    await poll(what, slowly, WAIT_MS_MAX).catch((error: Error) => {
      const logs = [...running].map(
        ([name, it]) => `--- ${name}\n${it.process.stderr.slice(-2000)}`,
      );
      assert.fail([error.message, ...logs].join("\n"));
    });
  }

  /** A service that is a voter. */
  async function findVoter(): Promise<string> {
    let found: string | undefined;
    await until("three voters", async () => {
      for (const name of running.keys()) {
        if (found === undefined && (await voters(name)).length === 3) found = name;
      }
      return found !== undefined;
    });
    return found as string;
  }

  before(async () => {
    directory = temporaryDirectory("container");
    await buildBases();
    const { image, build } = services[SETUP] as Service;
    assert.ok(build !== undefined);
    const context = join(COMPOSE, build.context);
    const dockerfile = join(context, build.dockerfile);
    // With --layers, the second target reuses the stages of the first.
    for (const flags of [[`--tag=${image}`], ["--tag=kubeadm", "--target=kubeadm"]]) {
      await buildah(
        ...["build", ...RUNTIME, "--pull-never", "--network=none", "--layers", ...flags],
        ...["--build-arg=BUILD_IMAGE=builder", "--build-arg=BASE_IMAGE=base", ...LIMITS],
        `--volume=${must("npm", "config", "get", "cache").trim()}:/root/.npm:O`,
        ...[`--file=${dockerfile}`, context],
      );
    }
    config = JSON.parse(await buildah("inspect", "--type=image", image)).OCIv1.config;
    const network = new IsolatedNetwork();
    for (const [at, name] of [...NAMES, SETUP].entries()) {
      networks.set(name, network.addHost(at + 1));
      // Docker gives a new volume the same owner as its mount point in the image.
      mkdirSync(join(directory, name), 0o700);
      must("chown", config.User, join(directory, name));
    }
    const hosts = NAMES.map((name, at) => `--add-host=${name}:10.0.0.${at + 1}`);
    const flags = ["--pull-never", "--dns=none", ...hosts, ...LIMITS];
    for (const name of [...NAMES, "tools"]) {
      await buildah("from", ...flags, `--name=${name}`, image);
    }
  });
  after(() => {
    for (const { sandbox } of running.values()) sandbox.dispose();
  });

  test("image: holds the release and a data directory for its user, but no npm or sources", async () => {
    const script = "id -u; stat -c '%u %a' .; pwd; ls /usr/local/bin; ls -d /opt/holdfast/*/";
    const printed = await buildah("run", ...RUNTIME, "--network=none", "tools", "sh", "-c", script);
    assert.deepEqual(printed.replaceAll("/opt/holdfast/", "").split("\n"), [
      ...["65532", "65532 700", "/var/lib/holdfast"],
      ...["etcd", "etcdctl", "etcdutl", "flanneld", "holdfast", "node"],
      ...["bin/", "deploy/", "dist/", "docs/", "examples/", "libexec/"],
      ...["node_modules/", "runtime/"],
    ]);
  });

  test("image for kubeadm: runs etcd's commands as root, and declares no volume", async () => {
    const { config } = JSON.parse(await buildah("inspect", "--type=image", "kubeadm")).OCIv1;
    assert.deepEqual([config.Entrypoint, config.Volumes], [undefined, undefined]);
    const container = await buildah("from", "--pull-never", ...LIMITS, "kubeadm");
    const script = `id -u
      etcd --data-dir /var/lib/etcd 2>/dev/null &
      etcdctl --dial-timeout 4m --command-timeout 4m put greeting hello
      etcdctl snapshot save /var/lib/etcd/snapshot.db >/dev/null
      etcdutl snapshot status /var/lib/etcd/snapshot.db -w fields | grep Revision`;
    const flags = [...RUNTIME, `--network=${networks.get(SETUP)}`, container];
    assert.equal(await buildah("run", ...flags, "sh", "-ec", script), '0\nOK\n"Revision" : 2');
  });

  test("compose.yaml: every service starts → three voters, and all pass the health check", async () => {
    const [kind, ...check] = (services.h1 as Service).healthcheck.test;
    assert.equal(kind, "CMD");
    assert.notEqual((await exec("h1", ...check)).code, 0);
    const setUp = async (): Promise<string> => {
      const { code, stderr } = await exec(SETUP, ...(services[SETUP]?.entrypoint ?? []));
      assert.equal(code, 0, stderr);
      return readFileSync(join(directory, SETUP, "cluster.secret"), "utf8");
    };
    assert.equal(await setUp(), await setUp(), "a second `up` keeps the secret");
    for (const name of NAMES) start(name);
    const voter = await findVoter();
    for (const name of NAMES) {
      await until(`${name} is healthy`, async () => (await exec(name, ...check)).code === 0);
    }
    const status = await exec("h1", "holdfast", "ctl", "fleet", "status");
    assert.match(status.stdout, /standby/, status.stderr);
    const put = () => etcdctl(voter, "put", "greeting", "hello");
    await until("a put succeeds", async () => (await put()).stdout === "OK\n");
  });

  test("compose.yaml: a voter is stopped → it exits with 0, and the standby replaces it", async () => {
    const stopped = await findVoter();
    const before = await voters(stopped);
    const standby = NAMES.find((name) => !before.includes(name)) ?? "";
    const { sandbox, process: container } = running.get(stopped) ?? assert.fail(stopped);
    process.kill(sandbox.initPid() ?? assert.fail("no PID 1"), config.StopSignal);
    assert.equal(await container.exited, 0, container.stderr);
    running.delete(stopped);
    await until("the standby votes", async () => (await voters(standby)).includes(standby));
    const get = () => etcdctl(standby, "get", "greeting");
    await until("it has the data", async () => (await get()).stdout === "greeting\nhello\n");
  });
});

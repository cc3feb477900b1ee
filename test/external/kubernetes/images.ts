/** Container images made of this machine's files, since the tests pull from no registry. */
import { execFileSync, spawnSync } from "node:child_process";
import { globSync, mkdirSync, statSync, symlinkSync, realpathSync, writeFileSync } from "node:fs";
import { dirname, join, normalize, relative } from "node:path";
import { holdfastCommand, ROOT, temporaryDirectory } from "../../support/harness/process.ts";
import { checkOutRelease, type Release } from "../../support/harness/release.ts";

/** Files and directories of this machine, by their path in the image. */
type Files = Readonly<Record<string, string>>;

function output(program: string, args: string[], cwd = ROOT): string {
  return execFileSync(program, args, { cwd, encoding: "utf8" }).trim();
}

/** Programs of PATH, for the image's /bin. */
export function programs(...names: string[]): Files {
  return Object.fromEntries(names.map((name) => [`/bin/${name}`, output("which", [name])]));
}

function librariesOf(files: Files): Files {
  // Some Go programs need the dynamic loader although ldd lists nothing. Adding sh includes it.
  const addons = Object.values(files)
    .filter((source) => source.includes("/node_modules") && statSync(source).isDirectory())
    .flatMap((source) => globSync(join(source, "{,@*/*/}*.node")));
  const binaries = ["/bin/sh", ...Object.values(files), ...addons];
  const { stdout } = spawnSync("ldd", binaries, { encoding: "utf8" });
  const paths = (stdout.match(/\/\S+(?= \(0x)/g) ?? []).map((path) => normalize(path));
  // The loader needs its cache to find libraries outside the usual directories.
  return Object.fromEntries([...paths, "/etc/ld.so.cache"].map((path) => [path, path]));
}

/** Writes an archive in the format of `docker save`, and returns its path. */
export function buildImage(tag: string, entrypoint: string[], files: Files): string {
  const directory = temporaryDirectory("image");
  for (const [path, source] of Object.entries({ ...files, ...librariesOf(files) })) {
    mkdirSync(dirname(join(directory, "root", path)), { recursive: true });
    symlinkSync(source, join(directory, "root", path));
  }
  output("tar", ["--dereference", "--mode=a+rX", "-cf", "layer.tar", "-C", "root", "."], directory);
  const [digest] = output("sha256sum", ["layer.tar"], directory).split(" ");
  const config = {
    os: "linux",
    architecture: process.arch === "x64" ? "amd64" : process.arch,
    config: { Entrypoint: entrypoint, Env: ["PATH=/bin:/app/bin"] },
    rootfs: { type: "layers", diff_ids: [`sha256:${digest}`] },
  };
  const manifest = [{ Config: "config.json", RepoTags: [tag], Layers: ["layer.tar"] }];
  writeFileSync(join(directory, "config.json"), JSON.stringify(config));
  writeFileSync(join(directory, "manifest.json"), JSON.stringify(manifest));
  const parts = ["manifest.json", "config.json", "layer.tar"];
  output("tar", ["--remove-files", "-cf", "image.tar", ...parts], directory);
  return join(directory, "image.tar");
}

/** Node.js, a shell and the production dependencies, for a copy of Holdfast in /app. */
function runtime(): Files {
  const packages = JSON.parse(output("npm", ["query", ".prod"])) as { path: string }[];
  const paths = packages
    .map(({ path }) => relative(ROOT, path))
    .filter((path) => /^node_modules\/(?!.*node_modules)/.test(path));
  return {
    ...programs("sh", "dirname", "readlink", "sleep"),
    ...Object.fromEntries(paths.map((path) => [`/app/${path}`, join(ROOT, path)])),
    "/bin/node": process.execPath,
  };
}

/** An image of the output of `npm run build`, with the launcher's other names. It runs as root. */
export function builtImage(tag: string): string {
  const files = ["dist", "package.json"].map((name) => [`/app/${name}`, join(ROOT, name)]);
  for (const name of ["holdfast", "etcd", "etcdctl", "etcdutl"]) {
    files.push([`/app/bin/${name}`, join(ROOT, "bin/holdfast")]);
  }
  return buildImage(tag, ["holdfast"], { ...runtime(), ...Object.fromEntries(files) });
}

/** A program that forwards the connections to a port to the same port of `address`. */
export function forwarder(name: string, address: string, port: number): Files {
  const path = join(temporaryDirectory("forwarder"), name);
  const script = `const net = require("net");
    process.on("SIGTERM", () => process.exit());
    net.createServer((near) => {
      const far = net.connect(${port}, "${address}");
      near.on("error", () => far.destroy()).pipe(far).on("error", () => near.destroy()).pipe(near);
    }).listen(${port});`;
  writeFileSync(path, `#!/bin/sh\nexec node -e '${script}'\n`, { mode: 0o755 });
  return { ...programs("sh"), "/bin/node": process.execPath, [`/bin/${name}`]: path };
}

/** An earlier release, which runs from its sources. */
export function releasedImage(tag: string, release: Release): string {
  const sources = checkOutRelease(release);
  const launcher = join(temporaryDirectory("launcher"), "holdfast");
  writeFileSync(launcher, `#!/bin/sh\nexec node /app/src/main.ts "$@"\n`, { mode: 0o755 });
  return buildImage(tag, ["holdfast"], {
    ...programs("sh", "dirname", "readlink", "sleep"),
    "/bin/node": realpathSync(holdfastCommand(sources).program),
    "/app/node_modules": join(sources, "node_modules"),
    "/app/src": join(sources, "src"),
    "/app/package.json": join(sources, "package.json"),
    "/bin/holdfast": launcher,
  });
}

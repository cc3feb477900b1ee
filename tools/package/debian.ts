/** Builds the Debian package: /opt/holdfast, systemd units, configuration and completions. */
import {
  chmodSync,
  cpSync,
  globSync,
  lstatSync,
  mkdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { hash } from "node:crypto";
import { basename, dirname, join } from "node:path";
import { build, type Plugin } from "esbuild";
import { output, ROOT } from "./command.ts";
import { bashCompletion, fishCompletion, zshCompletion } from "./completions.ts";
import { type Architecture, DEBIAN_ARCHITECTURE } from "./tree.ts";

const TEMPLATES = join(import.meta.dirname, "debian");
const GENERATOR = "holdfast-etcd-alias";
/**
 * postinst creates holdfast.env instead. As a conffile, dpkg would replace an unedited one with new
 * defaults, and so change the TLS settings of a running cluster.
 */
const CONFIGURATION = ["holdfast-subnet.env"];

export interface DebianOptions {
  readonly tree: string;
  readonly version: string;
  readonly arch: Architecture;
  /** A directory that does not exist yet, for the package's file system. */
  readonly root: string;
  readonly outputDirectory: string;
}

/** Returns the path of the package. */
export async function buildDebianPackage(options: DebianOptions): Promise<string> {
  const { tree, root } = options;
  layOut(tree, root);
  // In a Debian version "~" marks a prerelease.
  const version = options.version.replace("-", "~");
  const arch = DEBIAN_ARCHITECTURE[options.arch];
  await writeControlFiles(root, { VERSION: version, ARCHITECTURE: arch });
  const path = join(options.outputDirectory, `holdfast_${version}_${arch}.deb`);
  output("dpkg-deb", ["--root-owner-group", "-Zzstd", "-z9", "--build", root, path]);
  return path;
}

function write(path: string, content: string | Buffer, mode = 0o644): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
  chmodSync(path, mode);
}

function layOut(tree: string, root: string): void {
  cpSync(tree, join(root, "opt/holdfast"), { recursive: true, verbatimSymlinks: true });
  // The links named etcd and etcdctl stay off the PATH, so etcd's packages can be installed too.
  mkdirSync(join(root, "usr/bin"), { recursive: true });
  symlinkSync("/opt/holdfast/bin/holdfast", join(root, "usr/bin/holdfast"));
  const systemd = join(tree, "deploy", "systemd");
  for (const path of globSync(join(systemd, "*.service"))) {
    write(join(root, "usr/lib/systemd/system", basename(path)), readFileSync(path));
  }
  const generator = readFileSync(join(systemd, GENERATOR));
  write(join(root, "usr/lib/systemd/system-generators", GENERATOR), generator, 0o755);
  for (const name of CONFIGURATION) {
    write(join(root, "etc/holdfast", name), readFileSync(join(systemd, name)), 0o640);
  }
  mkdirSync(join(root, "etc/holdfast/guard"));
  write(join(root, "usr/share/bash-completion/completions/holdfast"), bashCompletion());
  write(join(root, "usr/share/zsh/vendor-completions/_holdfast"), zshCompletion());
  write(join(root, "usr/share/fish/vendor_completions.d/holdfast.fish"), fishCompletion());
  write(join(root, "usr/share/doc/holdfast/copyright"), readFileSync(join(TEMPLATES, "copyright")));
  symlinkSync("/opt/holdfast/docs", join(root, "usr/share/doc/holdfast/manual"));
}

async function writeControlFiles(
  root: string,
  values: Readonly<Record<string, string>>,
): Promise<void> {
  const files = globSync("**/*", { cwd: root })
    .filter((path) => lstatSync(join(root, path)).isFile())
    .toSorted();
  let sizeKib = 0;
  let checksums = "";
  for (const path of files) {
    const content = readFileSync(join(root, path));
    sizeKib += Math.ceil(content.length / 1024);
    if (!path.startsWith("etc/")) checksums += `${hash("md5", content)}  ${path}\n`;
  }
  let control = readFileSync(join(TEMPLATES, "control"), "utf8");
  for (const [name, value] of Object.entries({ ...values, SIZE: String(sizeKib) })) {
    control = control.replace(`@${name}@`, value);
  }
  const directory = join(root, "DEBIAN");
  write(join(directory, "control"), control);
  write(join(directory, "md5sums"), checksums);
  const conffiles = CONFIGURATION.map((name) => `/etc/holdfast/${name}\n`);
  write(join(directory, "conffiles"), conffiles.join(""));
  for (const name of ["preinst", "postinst", "prerm", "postrm", "stop"]) {
    write(join(directory, name), readFileSync(join(TEMPLATES, name)), 0o755);
  }
  write(join(directory, "turn"), await turnProgram());
}

/** Leaves out the modules whose exports are not used, and with them all native addons. */
const withoutSideEffects: Plugin = {
  name: "without-side-effects",
  setup(bundler) {
    bundler.onResolve({ filter: /./ }, async ({ path, importer, kind, resolveDir, pluginData }) => {
      if (pluginData !== undefined || importer.includes("node_modules")) return undefined;
      const found = await bundler.resolve(path, { importer, kind, resolveDir, pluginData: true });
      return { ...found, sideEffects: false };
    });
  },
};

/** One file that needs only Node.js, since it runs before the package is unpacked. */
export async function turnProgram(): Promise<string> {
  const { outputFiles } = await build({
    entryPoints: [join(ROOT, "src/programs/server/upgrade/main.ts")],
    absWorkingDir: ROOT,
    bundle: true,
    write: false,
    platform: "node",
    target: "node26",
    define: { "import.meta.url": '"file:///opt/holdfast/package.json"' },
    plugins: [withoutSideEffects],
    minifyWhitespace: true,
    lineLimit: 200,
    logLevel: "error",
  });
  return outputFiles[0]?.text ?? "";
}

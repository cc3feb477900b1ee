/** `npm run package`: writes the files of a release. See docs/operating/install.md. */
import { hash } from "node:crypto";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { etcdVersionOf, MINOR_VERSION_DEFAULT } from "#host/etcd-version";
import { output, PackagingError, ROOT } from "./command.ts";
import { buildDebianPackage } from "./debian.ts";
import { buildExecutables } from "./executable/build.ts";
import { sbomOf } from "./sbom.ts";
import {
  type Architecture,
  ARCHITECTURES,
  compileTree,
  DEBIAN_ARCHITECTURE,
  finishTree,
  installTree,
  packForNpm,
} from "./tree.ts";

const FORMATS = ["archive", "deb", "directory", "etcd"] as const;
const USAGE =
  `npm run package -- [--arch ${ARCHITECTURES.join("|")}]... ` +
  `[--format ${FORMATS.join("|")}]... [--etcd-version 3.Y.Z]... [--output DIRECTORY]`;

interface Options {
  readonly architectures: readonly Architecture[];
  readonly formats: readonly (typeof FORMATS)[number][];
  readonly etcdVersions: readonly string[];
  readonly outputDirectory: string;
}

function chosen<T extends string>(flag: string, values: string[], known: readonly T[]): T[] {
  const unknown = values.find((value) => !known.includes(value as T));
  if (unknown !== undefined) throw new Error(`unknown --${flag} "${unknown}"`);
  return known.filter((value) => values.includes(value));
}

function readOptions(): Options {
  try {
    const { values } = parseArgs({
      options: {
        arch: { type: "string", multiple: true, default: [...ARCHITECTURES] },
        format: { type: "string", multiple: true, default: ["archive", "deb", "etcd"] },
        "etcd-version": { type: "string", multiple: true },
        output: { type: "string", default: "release" },
      },
    });
    // Docker and Debian call x64 "amd64".
    const architectures = values.arch.map((arch) => (arch === "amd64" ? "x64" : arch));
    const etcdVersions = values["etcd-version"] ?? [etcdVersionOf(MINOR_VERSION_DEFAULT)];
    const unknown = etcdVersions.find((version) => !/^3\.[5-7]\.(0|[1-9]\d*)$/.test(version));
    if (unknown !== undefined) {
      throw new Error(`--etcd-version "${unknown}" is not a version of 3.5 to 3.7, such as 3.6.11`);
    }
    return {
      etcdVersions,
      architectures: chosen("arch", architectures, ARCHITECTURES),
      formats: chosen("format", values.format, FORMATS),
      outputDirectory: resolve(ROOT, values.output),
    };
  } catch (error) {
    throw new PackagingError(`${(error as Error).message}\nusage: ${USAGE}`);
  }
}

/** Order, owners and times are fixed, so that they do not depend on the build machine. */
function buildArchive(tree: string, outputDirectory: string): string {
  const path = join(outputDirectory, `${basename(tree)}.tar.gz`);
  const flags = ["--sort=name", "--owner=0", "--group=0", "--numeric-owner"];
  flags.push(`--mtime=@${process.env.SOURCE_DATE_EPOCH}`, "--use-compress-program=gzip -n");
  output("tar", [...flags, "-cf", path, "-C", dirname(tree), basename(tree)]);
  return path;
}

async function writeRelease(options: Options, work: string): Promise<void> {
  const { architectures, formats, etcdVersions, outputDirectory } = options;
  const manifest = readFileSync(join(ROOT, "package.json"), "utf8");
  const { version } = JSON.parse(manifest) as { version: string };
  let checksums = "";
  const written = (path: string): void => {
    checksums += `${hash("sha256", readFileSync(path))}  ${basename(path)}\n`;
    console.log(path);
  };
  mkdirSync(outputDirectory, { recursive: true });
  const npmPackage = packForNpm(".", outputDirectory, work);
  written(npmPackage);
  written(packForNpm("./dist/client", outputDirectory, work));
  for (const arch of architectures) {
    const name = `holdfast-${version}-linux-${arch}`;
    const tree = join(work, name);
    installTree(npmPackage, tree, arch);
    const sbom = join(outputDirectory, `${name}.cdx.json`);
    writeFileSync(
      sbom,
      sbomOf(tree, arch, new Date(1_000 * Number(process.env.SOURCE_DATE_EPOCH))),
    );
    written(sbom);
    finishTree(tree, arch);
    if (formats.includes("deb")) {
      const root = join(work, `debian-${arch}`);
      written(await buildDebianPackage({ tree, version, arch, root, outputDirectory }));
    }
    for (const etcdVersion of formats.includes("etcd") ? etcdVersions : []) {
      const files = join(work, `etcd-v${etcdVersion}-linux-${DEBIAN_ARCHITECTURE[arch]}`);
      const source = { tree, arch, etcdVersion };
      await buildExecutables({ ...source, work: `${files}.work`, outputDirectory: files });
      written(buildArchive(files, outputDirectory));
    }
    // The Debian package compiles when it is installed, which works for every architecture.
    compileTree(tree, arch);
    if (formats.includes("archive")) written(buildArchive(tree, outputDirectory));
    if (formats.includes("directory")) {
      rmSync(join(outputDirectory, name), { recursive: true, force: true });
      cpSync(tree, join(outputDirectory, name), { recursive: true, verbatimSymlinks: true });
      console.log(join(outputDirectory, name));
    }
  }
  writeFileSync(join(outputDirectory, "SHA256SUMS"), checksums);
}

const work = mkdtempSync(join(tmpdir(), "holdfast-package-"));
try {
  // The service user must be able to read everything, whoever builds it.
  process.umask(0o022);
  const options = readOptions();
  process.env.SOURCE_DATE_EPOCH ??= existsSync(join(ROOT, ".git"))
    ? output("git", ["log", "-1", "--format=%ct"]).trim()
    : String(Math.floor(Date.now() / 1000));
  await writeRelease(options, work);
} catch (error) {
  if (!(error instanceof PackagingError)) throw error;
  console.error(`holdfast: ${error.message}`);
  process.exitCode = 1;
} finally {
  rmSync(work, { recursive: true, force: true });
}

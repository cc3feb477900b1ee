/** The software bill of materials in CycloneDX format: `npm sbom`, narrowed to what ships. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { output, ROOT } from "./command.ts";
import { RUNTIME_PROJECT } from "./runtime.ts";
import type { Architecture } from "./tree.ts";

interface Component {
  readonly "bom-ref": string;
  readonly name: string;
  readonly version: string;
  readonly externalReferences: readonly { readonly type: string }[];
}

interface Sbom {
  readonly metadata: { readonly component: Component };
  readonly components: readonly Component[];
  readonly dependencies: readonly { readonly ref: string; readonly dependsOn: string[] }[];
}

/** NAME@VERSION of the packages that npm has installed in `tree`. */
function installedIn(tree: string): Set<string> {
  const text = readFileSync(join(tree, "node_modules", ".package-lock.json"), "utf8");
  const { packages } = JSON.parse(text) as {
    packages: Record<string, { name?: string; version?: string }>;
  };
  return new Set(
    Object.entries(packages).map(
      ([path, { name, version }]) => `${name ?? path.split("node_modules/").at(-1)}@${version}`,
    ),
  );
}

/** Node.js's vulnerabilities are published under its CPE name, not that of its npm package. */
function cpeOf({ name, version }: Component): string | undefined {
  if (!name.startsWith("node-linux-")) return undefined;
  return `cpe:2.3:a:nodejs:node.js:${version}:*:*:*:*:*:*:*`;
}

function lockedIn(project: string): Sbom {
  const flags = ["--sbom-format=cyclonedx", "--sbom-type=application", "--loglevel=error"];
  const words = ["sbom", "--package-lock-only", "--include=dev", ...flags];
  return JSON.parse(output("npm", words, project)) as Sbom;
}

/** Lists Node.js, the packages installed in `tree`, and the libraries in the console's bundle. */
export function sbomOf(tree: string, arch: Architecture, timestamp?: Date): string {
  const locked = lockedIn(ROOT);
  const runtimes = lockedIn(RUNTIME_PROJECT).components.filter(
    ({ name }) => name === `node-linux-${arch}`,
  );
  const installed = installedIn(tree);
  // The build copies each bundled library's license, so those files identify the libraries.
  const assets = readdirSync(join(tree, "dist", "console-assets"));
  const components = locked.components
    .filter((it) => installed.has(it["bom-ref"]) || assets.includes(`LICENSE.${it.name}`))
    .concat(runtimes)
    .map((it) => ({
      ...it,
      cpe: cpeOf(it),
      scope: "required",
      properties: [],
      // Download addresses name whichever registry mirror the build machine uses.
      externalReferences: it.externalReferences.filter(({ type }) => type !== "distribution"),
    }));
  // npm names the product after the checkout's directory.
  const product = { ...locked.metadata.component, name: "holdfast" };
  const shipped = new Set([product, ...components].map((it) => it["bom-ref"]));
  const dependencies = locked.dependencies
    .filter(({ ref }) => shipped.has(ref))
    .map(({ ref, dependsOn }) => ({
      ref,
      dependsOn: dependsOn
        .concat(ref === product["bom-ref"] ? runtimes.map((it) => it["bom-ref"]) : [])
        .filter((it) => shipped.has(it)),
    }));
  // npm's random serial number, its version and the time would differ between builds of a commit.
  const metadata = { ...locked.metadata, component: product, timestamp, tools: undefined };
  const sbom = { ...locked, serialNumber: undefined, metadata, components, dependencies };
  return `${JSON.stringify(sbom, null, 2)}\n`;
}

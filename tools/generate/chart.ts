/**
 * `npm run chart`: writes the files that are derived from other files. The Helm chart gets the
 * version of package.json and a copy of the alert rules, since Helm reads nothing outside a chart
 * and npm packs no links. The plain manifest is the chart with its default values.
 */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const ROOT = join(import.meta.dirname, "../..");
export const CHART = "deploy/helm/holdfast";
export const MANIFEST = "deploy/kubernetes/holdfast.yaml";

function read(path: string): string {
  return readFileSync(join(ROOT, path), "utf8");
}

function header(source: string): string {
  return `# Generated from ${source} by \`npm run chart\`.\n`;
}

/** The chart's derived files, by their path from the root. */
export function chartFiles(): Map<string, string> {
  const { version } = JSON.parse(read("package.json")) as { version: string };
  const [metadata, alerts] = [`${CHART}/Chart.yaml`, "deploy/monitoring/alerts.yaml"];
  return new Map([
    [metadata, read(metadata).replaceAll(/^(version|appVersion): .*$/gm, `$1: ${version}`)],
    [`${CHART}/files/alerts.yaml`, header(alerts) + read(alerts)],
  ]);
}

/** Needs helm. */
export function renderManifest(): string {
  const output = execFileSync("helm", ["template", "holdfast", join(ROOT, CHART)], {
    encoding: "utf8",
  });
  const usage = "# Create the cluster secret first: see docs/start/kubernetes.md.\n";
  // Drop blank lines, since Helm versions differ in how many they put between documents.
  return header(CHART) + usage + output.replaceAll(/^(# Source: .*)?\n/gm, "");
}

if (import.meta.main) {
  for (const [path, text] of chartFiles()) writeFileSync(join(ROOT, path), text);
  writeFileSync(join(ROOT, MANIFEST), renderManifest());
}

/** The parent chart of docs/operating/kubernetes.md, and the charts of earlier releases. */
import { execFileSync } from "node:child_process";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { CHART } from "../../../tools/generate/chart.ts";
import { parsePage, sectionOf } from "../../support/harness/pages.ts";
import { ROOT, temporaryDirectory } from "../../support/harness/process.ts";
import { type Release, RELEASES } from "../../support/harness/release.ts";

export const SUBCHART_PAGE = "docs/operating/kubernetes.md";

function indented(text: string, spaces: number): string {
  return text.trimEnd().replaceAll(/^/gm, " ".repeat(spaces));
}

/**
 * A pod that is ready once it has written a key as its user. The test's cluster has no kube-proxy,
 * so the pod reaches a member by name.
 */
function deployment(env: string, tls: string): string {
  return `{{- if .Values.etcd.enabled }}
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop}}
    spec:
      terminationGracePeriodSeconds: 0
      {{- if .Values.etcd.tls.enabled }}
${indented(tls, 6)}
      {{- end }}
      containers:
        - name: shop
          image: {{ include "holdfast.image" .Subcharts.etcd }}
          command:
            - sh
            - -c
            - |
              {{- $name := include "holdfast.name" .Subcharts.etcd }}
              ETCDCTL_ENDPOINTS=\${ETCDCTL_ENDPOINTS%%:*}://{{ $name }}-0.{{ $name }}-peers.{{ .Release.Namespace }}.svc.cluster.local:2379
              {{- if .Values.etcd.tls.enabled }}
              export ETCDCTL_CACERT=/etcd-tls/ca.pem ETCDCTL_CERT=/etcd-tls/cert.pem ETCDCTL_KEY=/etcd-tls/key.pem
              {{- end }}
              until holdfast ctl user get app && holdfast ctl put /app/started yes; do sleep 3; done
              : >/started
              sleep infinity
          startupProbe: {exec: {command: [sh, -c, test -e /started]}, periodSeconds: 2, failureThreshold: 600}
${indented(env, 10)}
          {{- if .Values.etcd.tls.enabled }}
          volumeMounts: [{name: etcd-tls, mountPath: /etcd-tls}]
          {{- end }}
{{- end }}
`;
}

/** Writes the chart into `directory`/shop, beside a link to this checkout, and returns its path. */
export function writeParentChart(directory: string): string {
  const section = sectionOf(SUBCHART_PAGE, "Embed the Helm chart in another chart");
  const { blocks } = parsePage(SUBCHART_PAGE, section);
  const [dependencies = "", values = "", env = "", tls = ""] = blocks
    .filter(({ language }) => language === "yaml")
    .map(({ code }) => code);
  const chart = join(directory, "shop");
  mkdirSync(join(chart, "templates"), { recursive: true });
  symlinkSync(ROOT, join(directory, "holdfast"));
  const metadata = `apiVersion: v2\nname: shop\nversion: 1.0.0\n${dependencies}`;
  writeFileSync(join(chart, "Chart.yaml"), metadata);
  writeFileSync(join(chart, "values.yaml"), values);
  writeFileSync(join(chart, "templates", "shop.yaml"), deployment(env, tls));
  return chart;
}

/** The path of a copy. */
export function releasedChart(release: Release): string {
  const directory = temporaryDirectory("chart");
  const input = execFileSync("git", ["archive", RELEASES[release], CHART], { cwd: ROOT });
  execFileSync("tar", ["-x", "-C", directory], { input });
  return join(directory, CHART);
}

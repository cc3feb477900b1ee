/**
 * The commands of docs/operating/kubeadm.md create a cluster on a fleet, and those of
 * docs/operating/kubernetes.md and docs/start/kubernetes.md then run the chart in it. Each step
 * builds on the last. Long suite only.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseAllDocuments } from "yaml";
import { HOLDFAST_VERSION } from "../../../src/programs/server/config/versions.ts";
import type { Host } from "../../support/harness/hosts.ts";
import { commandsUnder } from "../../support/harness/pages.ts";
import { ROOT } from "../../support/harness/process.ts";
import { PREVIOUS, releasedFile } from "../../support/harness/release.ts";
import { SMALL, startKubernetes } from "./chart-cluster.ts";
import { builtImage, releasedImage } from "./images.ts";
import { importImage, whyNoNode } from "./node.ts";
import { releasedChart } from "./parent-chart.ts";

const BACKUP_CLAIM = {
  apiVersion: "v1",
  kind: "PersistentVolumeClaim",
  metadata: { name: "backups" },
  spec: { accessModes: ["ReadWriteMany"], resources: { requests: { storage: "1Gi" } } },
};

function page(heading: string): string {
  return commandsUnder("docs/operating/kubernetes.md", heading);
}

function startPage(heading: string): string {
  return commandsUnder("docs/start/kubernetes.md", heading);
}

/** What the page says to use in `ctl` while the release has certificates of its own. */
const CERTIFICATE_FLAGS =
  "--cacert /tls/server/ca.crt --cert /tls/server/tls.crt --key /tls/server/tls.key";
let hasCertificates = true;

/** A script with the page's shell function `ctl`. */
function withCtl(script: string): string {
  const commands = page("Run commands").replace(/^ctl fleet status$/m, () => script);
  if (!hasCertificates) return commands;
  return commands.replace(/--cluster-secret-file \S+/, CERTIFICATE_FLAGS);
}

/** The previous release's manifest, changed to fit on one small node. */
function releasedManifest(): string {
  const text = releasedFile(PREVIOUS, "deploy/kubernetes/holdfast.yaml");
  const documents = parseAllDocuments(text, { version: "1.1" });
  const set = documents.find((document) => document.get("kind") === "StatefulSet");
  set?.deleteIn(["spec", "template", "spec", "affinity"]);
  set?.setIn(["spec", "template", "spec", "containers", 0, "resources"], SMALL);
  // The chart does not render this field, so the move to the chart must remove it.
  set?.setIn(["spec", "template", "spec", "nodeSelector"], { "kubernetes.io/os": "linux" });
  return documents.map((document) => JSON.stringify(document.toJS())).join("\n");
}

async function setValues(node: Host, replicas: number): Promise<void> {
  const backup = { claimName: "backups" };
  const tls = hasCertificates ? {} : { certificates: [] };
  const values = { replicas, backup, antiAffinity: "preferred", resources: SMALL, tls };
  await node.sh("cat >values.yaml", JSON.stringify(values));
}

/** Waits for `voters` healthy voters, and checks that they have the key that was written first. */
async function settled(node: Host, voters: number): Promise<void> {
  const counts = `'"voters":${voters},.*"healthyVoters":${voters},'`;
  await node.until(withCtl(`ctl fleet status -w json | tee /dev/stderr | grep -q ${counts}`));
  await node.sh("kubectl rollout status statefulset/holdfast");
  assert.equal(await node.sh(withCtl("ctl get greeting --print-value-only")), "hello");
}

test("Kubernetes pages: kubeadm on a fleet, then the chart under a real kubelet", {
  skip: whyNoNode(),
}, async (t) => {
  const { fleet, node, step } = await startKubernetes(t);
  const members = async (): Promise<string[]> =>
    (await node.sh(withCtl("ctl member list"))).split("\n");

  let original: string[] = [];

  await step(
    "the previous manifest, with every restriction of the Pod Security Standards",
    async () => {
      await importImage(node, releasedImage(`holdfast:${PREVIOUS}`, PREVIOUS));
      await importImage(node, builtImage(`holdfast:${HOLDFAST_VERSION}`));
      await node.sh(`ln -s ${ROOT}/deploy deploy
    kubectl label namespace default pod-security.kubernetes.io/enforce=restricted`);
      await node.sh("kubectl create -f -", JSON.stringify(BACKUP_CLAIM));
      await node.sh(page("Certificates of your own"));
      await node.sh(
        "kubectl apply -f -; kubectl rollout status statefulset/holdfast",
        releasedManifest(),
      );
      await node.sh(withCtl("ctl put greeting hello"));
      original = await members();
      assert.equal(original.length, 3);
    },
  );

  await step("the new manifest applies over it, and the chart takes it over", async () => {
    await node.sh("kubectl apply --dry-run=server -f deploy/kubernetes/holdfast.yaml");
    const move = page("Move from the manifest to the chart");
    // Pasted into a shell, the second command also runs after the first has failed.
    await node.sh("cat >values.yaml", JSON.stringify({ storage: { size: "30Gi" } }));
    const failed = await node.try(`set +e\n${move}\nhelm status holdfast`);
    assert.match(failed.stdout, /^STATUS: failed$/m, failed.stderr);
    await setValues(node, 3);
    await node.sh(move);
    await settled(node, 3);
    assert.doesNotMatch(await node.sh("kubectl get statefulset holdfast -o yaml"), /nodeSelector/);
    assert.deepEqual(await members(), original);
    const status = await node.sh(withCtl("ctl fleet status"));
    assert.equal(status.split(HOLDFAST_VERSION).length - 1, 3);
  });

  await step("the release moves to a cluster secret of its own", async () => {
    await node.sh("mv cluster.secret store.secret");
    await node.sh(startPage("Create the cluster secret"));
    await node.sh(page("Move to the cluster secret"));
    hasCertificates = false;
    await settled(node, 3);
    assert.deepEqual(await members(), original);
    await node.sh(startPage("Connect"));
    // The certificate must be valid for the name of the Service. There is no kube-proxy.
    await node.sh(`address=$(kubectl get pod holdfast-0 -o 'jsonpath={.status.podIP}')
      curl -fsS --cacert app/ca.pem --cert app/cert.pem --key app/key.pem \
        --resolve holdfast-client:2379:$address https://holdfast-client:2379/health`);
  });

  await step("scaling up and down", async () => {
    for (const replicas of [4, 3]) {
      await setValues(node, replicas);
      await node.sh(page("Change values"));
      await settled(node, replicas);
    }
    await setValues(node, 1);
    assert.match((await node.try(page("Change values"))).stderr, /would lose its quorum/);
    await setValues(node, 3);
  });

  await step("a lost volume", async () => {
    await node.sh(page("Replace a volume"));
    await node.until("kubectl wait --for=condition=Ready pod/holdfast-1");
    await settled(node, 3);
    assert.equal((await members()).filter((member) => original.includes(member)).length, 2);
  });

  await step("a lost majority", async () => {
    await node.sh(`kubectl delete pvc data-holdfast-1 data-holdfast-2 --wait=false
    kubectl delete pod holdfast-1 holdfast-2`);
    await node.until(`echo yes | ${page("Lost majority")}`);
    await settled(node, 3);
  });

  await step("a restore, with the default TLS values", async () => {
    await node.sh(`kubectl delete secret holdfast-server-tls holdfast-peer-tls
      sed -i 's/"certificates":\\[\\]//' values.yaml`);
    await node.sh(page("Restore into new volumes"));
    await settled(node, 3);
  });

  await step("a restore in a running pod", async () => {
    await node.until(page("Check health and backups"));
    await node.sh(`echo yes | ${page("Restore a backup")}`);
    await settled(node, 3);
  });

  await step("a start from a snapshot, which keeps the keys' revisions and leases", async () => {
    await node.sh(withCtl("ctl put leased yes --lease $(ctl lease grant 3600 | cut -d' ' -f2)"));
    const state = withCtl("ctl get leased -w fields | grep -E 'Revision|Lease'; ctl lease list");
    const before = await node.sh(state);
    await node.sh(`${withCtl("ctl snapshot save /backup/etcd.db")}
      helm uninstall holdfast --wait
      kubectl delete pvc -l app.kubernetes.io/name=holdfast`);
    await node.sh(
      "cat >values.yaml",
      JSON.stringify({ antiAffinity: "preferred", resources: SMALL }),
    );
    await node.sh(page("Start from a snapshot").replace("=snapshots", "=backups"));
    await settled(node, 3);
    // The restore bumps only the cluster's revision, which is in the header.
    const bump = (revision: string): string => String(Number(revision) + 1_000_000_000);
    assert.equal(await node.sh(state), before.replace(/(?<=^"Revision" : )\d+/m, bump));
  });

  await step("the start page, from nothing", async () => {
    await node.sh(`helm uninstall holdfast --wait
      kubectl delete pvc -l app.kubernetes.io/name=holdfast
      kubectl delete secret holdfast-cluster-secret app-holdfast
      rm -r cluster.secret app`);
    await node.sh(
      "cat >values.yaml",
      JSON.stringify({ antiAffinity: "preferred", resources: SMALL }),
    );
    await node.sh(startPage("Install"));
    assert.equal(await node.sh(startPage("Check it")), "OK\ngreeting\nhello");
    await node.until(startPage("Check it").replace(/^ctl put.*/ms, "ctl health --strict"));
    await node.sh(startPage("Connect"));
  });

  await step(
    "a release of the previous chart upgrades, and then turns authentication on",
    async () => {
      const values = `--set replicas=1,image.tag=${HOLDFAST_VERSION} -f values.yaml --wait`;
      const secrets = "kubectl get secret --field-selector type=Opaque -o name";
      const asServer = `kubectl exec old-0 -- holdfast ctl --endpoints https://localhost:2379 ${CERTIFICATE_FLAGS}`;
      await node.sh(page("Certificates of your own").replaceAll("holdfast-", "old-"));
      const before = await node.sh(secrets);
      await node.sh(`helm install old ${releasedChart(PREVIOUS)} --set fullnameOverride=old ${values}
      ${asServer} put greeting hello
      helm upgrade old deploy/helm/holdfast --reuse-values --wait`);
      assert.equal(await node.sh(secrets), before);
      await node.sh(`helm upgrade old deploy/helm/holdfast --reuse-values --wait \
      --set auth.enabled=true,auth.rootPassword=secret
      kubectl rollout status statefulset/old`);
      assert.match((await node.try(`${asServer} get greeting`)).stderr, /permission denied/);
      assert.equal(await node.sh(`${asServer} --user root:secret get greeting`), "greeting\nhello");
      await node.sh("helm uninstall old");
    },
  );

  await step("Kubernetes loses the leader of its store", async () => {
    await fleet.crashLeader();
    await node.until("kubectl label namespace default survived=yes --overwrite");
    await settled(node, 3);
  });
});

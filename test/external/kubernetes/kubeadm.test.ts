/**
 * Follows docs/operating/kubeadm.md on three control plane nodes, each with a real kubelet. Only
 * the first runs a real API server. Each step builds on the last. Long suite only.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import type { Finding } from "#runbook";
import { etcdBinaries } from "../../support/harness/etcd-binaries.ts";
import { type Host, hostNetwork } from "../../support/harness/hosts.ts";
import { commandsUnder } from "../../support/harness/pages.ts";
import { ROOT } from "../../support/harness/process.ts";
import { OF_THE_MACHINE } from "../../support/harness/diagnosis.ts";
import { buildImage, builtImage } from "./images.ts";
import { importImage, prepareNode, whyNoNode } from "./node.ts";

const PAGE = "docs/operating/kubeadm.md";
const REPOSITORY = "registry.example.com/holdfast";
const TAG = execFileSync(process.execPath, [join(ROOT, "tools/package/kubeadm-tag.ts")], {
  encoding: "utf8",
}).trim();
/** Higher than TAG only if kubeadm compares its parts as numbers. */
const NEXT_TAG = TAG.replace(/holdfast\.(\d+)\..*/, "holdfast.$1.100.0");
/** The image that the page goes back to. */
const ETCD_TAG = "3.6.5-0";
const ETCD = etcdBinaries("3.6");
const MANIFEST = "/etc/kubernetes/manifests/etcd.yaml";

const DIAGNOSIS = `set +e
  tail -n 15 kubelet.log; tail -n 25 /var/log/pods/*etcd*/*/*.log; find /var/lib/etcd`;

test("kubeadm.md: every tag of Holdfast's image is this version's", () => {
  const tags = readFileSync(join(ROOT, PAGE), "utf8").match(/[\d.]+-holdfast\.[\d.]*\d/g);
  assert.deepEqual([...new Set(tags)], [TAG]);
});

/** A script with the page's variables and its function `in_pod`. */
function script(commands: string): string {
  return `repository=${REPOSITORY} tag=${TAG}\n${commandsUnder(PAGE, "Run commands")}${commands}`;
}

function page(heading: string): string {
  return script(commandsUnder(PAGE, heading));
}

/** Three nodes that have both images, and a function that runs the steps of a test. */
async function startNodes(t: TestContext) {
  const boot = await hostNetwork(t);
  const nodes = [await boot(1), await boot(2), await boot(3)] as const;
  const [first] = nodes;
  const etcdFiles = { "/bin/etcd": ETCD.etcd, "/bin/etcdctl": ETCD.etcdctl };
  const archives = [
    // KUBEADM_IMAGE names an archive of the Dockerfile's image, with the page's name and tag.
    process.env["KUBEADM_IMAGE"] ?? builtImage(`${REPOSITORY}/etcd:${TAG}`),
    buildImage(`registry.k8s.io/etcd:${ETCD_TAG}`, [], etcdFiles),
  ];
  const prepare = async (node: Host): Promise<void> => {
    await node.sh(`echo ${first.address} kubernetes.example.com >>/etc/hosts`);
    await prepareNode(node, node === first ? undefined : first);
    for (const archive of archives) {
      await node.sh(`ln -s ${archive} image.tar`);
      await importImage(node, "image.tar");
    }
    // There is no registry, so a pull succeeds if the node has the image.
    await node.install("crictl", 'ctr --namespace k8s.io images list --quiet | grep -qx "$2"');
  };
  await Promise.all(nodes.map(prepare));

  let skip: string | false = false;
  const step = (name: string, body: () => Promise<void>): Promise<void> =>
    t.test(name, { skip }, () =>
      body().catch(async (error: unknown) => {
        skip = "an earlier step failed";
        for (const node of nodes) t.diagnostic((await node.try(DIAGNOSIS)).stdout);
        throw error;
      }),
    );
  return { nodes, first, step };
}

/** Runs a variant of "Create a cluster" on the first node, and joins the others. */
async function createCluster([first, ...others]: readonly [Host, ...Host[]], commands: string) {
  // The other nodes forward to this API server, so its certificate needs their addresses.
  const names = `apiServer: {certSANs: [${others.map(({ address }) => address).join()}]}`;
  const printed = await first.sh(commands.replace(/^EOF$/m, `${names}\nEOF`));
  await first.sh(script("kubectl create configmap greeting --from-literal=text=hello"));
  const [command] = /kubeadm join .*?--certificate-key \w+/s.exec(printed) ?? assert.fail(printed);
  for (const node of others) await node.sh(command);
}

/** Sets the image in kubeadm's ConfigMap. */
async function record(node: Host, tag: string): Promise<void> {
  const lines = `\\n\\1  imageRepository: ${REPOSITORY}\\n\\1  imageTag: ${tag}`;
  await node.install("editor", `sed -i -E '/^ {8}image/d; s|^( +)local:$|&${lines}|' "$1"`);
  await node.sh(`export KUBE_EDITOR=editor\n${page("Record the image")}`);
}

function imageOf(node: Host): Promise<string> {
  return node.sh(`sed -n 's/.*image: //p' ${MANIFEST} | head -1`);
}

/** The IDs of the voters, once all are healthy. Also checks that Kubernetes reads and writes. */
async function voters(node: Host): Promise<string[]> {
  await node.until(
    script(`in_pod etcdctl endpoint health --cluster
      kubectl annotate --overwrite configmap greeting seen=$(date +%s%N)`),
  );
  const text = "kubectl get configmap greeting -o 'jsonpath={.data.text}'";
  assert.equal(await node.sh(script(text)), "hello");
  const list = await node.sh(script("in_pod etcdctl member list"));
  return [...list.matchAll(/^(\w+), started, .*, false$/gm)].map(([, id = ""]) => id);
}

const skip = whyNoNode() || ETCD.skip;

test("kubeadm.md: a cluster that begins on Holdfast", { skip }, async (t) => {
  const { nodes, first, step } = await startNodes(t);
  const [, second, third] = nodes;
  let members: string[] = [];

  await step("init, and two more control plane nodes", async () => {
    await createCluster(nodes, page("Create a cluster"));
    members = await voters(first);
    assert.equal(members.length, 3);
    await third.until(page("Check it"));
  });

  await step("certs renew: the member serves the new certificates without a restart", async () => {
    const serial = "openssl x509 -noout -serial";
    const serialOf = (name: string) => `${serial} </etc/kubernetes/pki/etcd/${name}.crt`;
    const starts = "ls /var/log/pods/*etcd*/etcd/";
    const [before, started] = [await second.sh(serialOf("server")), await second.sh(starts)];
    await second.sh("kubeadm certs renew all");
    assert.notEqual(await second.sh(serialOf("server")), before);
    for (const [name, port] of Object.entries({ server: 2379, peer: 2380 })) {
      const served = `openssl s_client -connect ${second.address}:${port} </dev/null | ${serial}`;
      await second.until(`[ "$(${served})" = "$(${serialOf(name)})" ]`);
    }
    assert.deepEqual(await voters(second), members);
    assert.equal(await second.sh(starts), started);
  });

  await step("upgrade: plan, apply and node move to the recorded tag", async () => {
    const image = `${REPOSITORY}/etcd:${NEXT_TAG}`;
    for (const node of nodes) {
      await node.sh(`ctr --namespace k8s.io images tag ${await imageOf(node)} ${image}`);
    }
    await record(first, NEXT_TAG);
    const version = await first.sh("kubeadm version -o short");
    await first.sh(`kubeadm upgrade plan ${version}`);
    await first.sh(`kubeadm upgrade apply ${version} --yes`);
    await second.sh(page("Upgrade"));
    for (const node of [first, second]) assert.equal(await imageOf(node), image);
    assert.deepEqual(await voters(first), members);
  });

  await step("restore: all three nodes return to a snapshot", async () => {
    const snapshot = join(first.directory, "snap.db");
    await first.sh(
      script(`in_pod etcdctl snapshot save /var/lib/etcd/snap.db
        mv /var/lib/etcd/snap.db ${snapshot}
        kubectl create configmap later`),
    );
    const listed: string[] = [];
    for (const node of nodes) {
      await node.install("holdfast", `exec ${join(ROOT, "bin/holdfast")} "$@"`);
      await node.sh(`cp ${snapshot} /etc/kubernetes/\n${page("Stop the members")}`);
      listed.push(`${await node.sh("hostname")}=https://${node.address}:2380`);
    }
    for (const node of nodes) await node.until("! ss -Hltn | grep -E ':(2380|6443) '");
    const restore = page("Restore the data").replace(/^members=.*/m, `members=${listed.join()}`);
    for (const node of nodes) await node.sh(`cd /etc/kubernetes\n${restore}`);
    for (const node of nodes) await node.sh(`cd /etc/kubernetes\n${page("Start the members")}`);
    const restored = await voters(first);
    assert.equal(new Set([...restored, ...members]).size, 6);
    assert.equal(await first.sh(script("kubectl get configmap later --ignore-not-found")), "");
    for (const node of nodes) await node.until(page("Check it"));
  });

  await step("reset: the member leaves, and its directory stays empty", async () => {
    await third.sh("kubeadm reset --force");
    assert.equal((await voters(first)).length, 2);
    assert.equal(await third.sh("ls -A /var/lib/etcd"), "");
  });

  await step("health finds nothing wrong with kubeadm's settings", async () => {
    const printed = await first.sh(script("in_pod holdfast health -w json"));
    const { findings } = JSON.parse(printed) as { findings: Finding[] };
    assert.deepEqual(
      findings.filter(({ state }) => !OF_THE_MACHINE.includes(state)),
      [],
    );
  });
});

test("kubeadm.md: a cluster that begins on etcd", { skip }, async (t) => {
  const { nodes, first, step } = await startNodes(t);
  const [, second] = nodes;
  let members: string[] = [];

  await step("init and joins with etcd's image", async () => {
    await createCluster(nodes, page("Create a cluster").replace(/^etcd:\n( .*\n)+/m, ""));
    members = await voters(first);
    assert.equal(members.length, 3);
  });

  await step("conversion, one node at a time", async () => {
    const [check, convert] = commandsUnder(PAGE, "Convert a running cluster").split(/^(?=crictl)/m);
    await first.sh(script(check!));
    for (const node of nodes) {
      await node.sh(script(convert!));
      t.diagnostic((await node.try(page("Check it"))).stdout);
    }
    assert.deepEqual(await voters(first), members);
  });

  await step("an upgrade before the image is recorded leaves it in place", async () => {
    assert.match(await second.sh(page("Upgrade")), /is older than the currently installed/);
    assert.equal(await imageOf(second), `${REPOSITORY}/etcd:${TAG}`);
  });

  await step("etcd's image comes back: it exits, and Holdfast's then runs again", async () => {
    const setImage = (image: string) =>
      second.sh(`sed 's|image: .*|image: ${image}|' ${MANIFEST} >/etc/kubernetes/etcd.new
        mv /etc/kubernetes/etcd.new ${MANIFEST}`);
    await setImage(`registry.k8s.io/etcd:${ETCD_TAG}`);
    await second.until("grep -r 'invalid database' /var/log/pods");
    t.diagnostic((await first.try(page("Check it"))).stdout);
    await setImage(`${REPOSITORY}/etcd:${TAG}`);
    assert.deepEqual(await voters(second), members);
  });

  await step("back to etcd, one node at a time", async () => {
    for (const node of nodes) {
      assert.match(await node.sh(page("Go back to etcd")), /Start etcd 3\.6 on it/);
    }
    assert.deepEqual(await voters(first), members);
  });
});

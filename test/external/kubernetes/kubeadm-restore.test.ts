/** Runs the commands of docs/operating/kubeadm.md in directories that stand for nodes. */
import assert from "node:assert/strict";
import { copyFileSync, globSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { commandsUnder } from "../../support/harness/pages.ts";
import { holdfastCommand, run, start, temporaryDirectory } from "../../support/harness/process.ts";

const PAGE = "docs/operating/kubeadm.md";
const { program, args } = holdfastCommand();

/** A node with old data, whose manifest lists only itself, as kubeadm writes it for the first. */
function nodeNumber(number: number): string {
  const root = temporaryDirectory("kubeadm-restore");
  const url = `https://10.0.0.${number}:2380`;
  const flags = [
    "data-dir=/var/lib/etcd",
    `initial-advertise-peer-urls=${url}`,
    `initial-cluster=cp${number}=${url}`,
    `name=cp${number}`,
  ];
  mkdirSync(join(root, "manifests"));
  mkdirSync(join(root, "data/member"), { recursive: true });
  writeFileSync(join(root, "data/member/old"), "");
  // After an earlier restore, the host's directory often differs from the container's.
  const manifest = `${flags.map((one) => `    - --${one}`).join("\n")}
    volumeMounts:
    - mountPath: /var/lib/etcd
      name: etcd-data
  volumes:
  - hostPath:
      path: /etc/kubernetes/pki/etcd
      type: DirectoryOrCreate
    name: etcd-certs
  - hostPath:
      path: ${root}/data
      type: DirectoryOrCreate
    name: etcd-data
`;
  writeFileSync(join(root, "manifests/etcd.yaml"), manifest);
  return root;
}

function follow(root: string, ...headings: string[]) {
  const commands = headings.map((heading) => commandsUnder(PAGE, heading)).join("");
  const script = `holdfast() { "${[program, ...args].join('" "')}" "$@"; }
    systemctl() { :; }
    ${commands.replaceAll("/etc/kubernetes", root)}`;
  return run("bash", ["-c", script]);
}

test("kubeadm.md, restore: the nodes become one cluster, and keep their old data", async (t) => {
  const server = await start("holdfast");
  t.after(() => server.dispose());
  const snapshot = join(temporaryDirectory("kubeadm-restore"), "snap.db");
  const save = ["ctl", "--endpoints", server.url, "snapshot", "save", snapshot];
  assert.equal((await run(program, [...args, ...save])).code, 0);

  const clusters = new Set<string>();
  for (const root of [nodeNumber(1), nodeNumber(2)]) {
    copyFileSync(snapshot, join(root, "snap.db"));
    const { stderr } = await follow(
      root,
      "Stop the members",
      "Restore the data",
      "Start the members",
    );
    const added = [...stderr.matchAll(/"added member","cluster-id":"(\w+)"/g)];
    assert.equal(added.length, 3, stderr);
    for (const [, id = ""] of added) clusters.add(id);
    const files = globSync("data/{member/format,before-restore.*/member/old,restored}", {
      cwd: root,
    });
    assert.match(files.toSorted().join(), /^data\/before-restore[^,]*,data\/member\/format$/);
    assert.deepEqual(readdirSync(join(root, "manifests")), ["etcd.yaml"]);
  }
  assert.equal(clusters.size, 1);
});

test("kubeadm.md, restore: a restore that fails leaves the member's data in place", async () => {
  const root = nodeNumber(1);
  writeFileSync(join(root, "snap.db"), "not a snapshot");
  const { code, stderr } = await follow(root, "Stop the members", "Restore the data");
  assert.notEqual(code, 0);
  assert.match(stderr, /snap\.db/);
  assert.deepEqual(readdirSync(join(root, "data/member")), ["old"]);
});

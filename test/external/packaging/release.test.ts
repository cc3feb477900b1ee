/** The files of `npm run package`, used as on a host that has no Node.js. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import {
  existsSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { before, describe, test } from "node:test";
import { ROOT, run, temporaryDirectory } from "../../support/harness/process.ts";
import { buildRelease } from "./manual.ts";
import { must, rootFileSystem, skipWithout } from "./root-file-system.ts";

const { version } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as {
  version: string;
};
const ETCD = "etcd-v3.7.1-linux";
const ARM64_LIBRARIES = "/usr/aarch64-linux-gnu";

/** Uses every native addon: the file lock, LMDB, bcrypt, and koffi to notify systemd. */
const SERVE = `
export PATH=$tree/bin:$PATH ETCDCTL_COMMAND_TIMEOUT=120s ETCDCTL_DIAL_TIMEOUT=120s
serve() {
  NOTIFY_SOCKET=/nowhere etcd --data-dir data 2>log &
  until grep -qs "cannot notify systemd at /nowhere: sendto: ENOENT" log; do
    kill -0 $! || { cat log >&2; exit 1; }
    sleep 0.2
  done
}
serve
etcdctl put greeting hello
etcdctl put large "$(seq 1000)" >/dev/null
etcdctl user add alice:secret
etcdctl snapshot save snapshot.db >/dev/null
kill $!; wait $!; rm log
serve
etcdctl get greeting
kill $!; wait $!
etcdutl snapshot status snapshot.db >/dev/null
etcd --version`;

/** Runs `prepare`, then the SERVE script prefixed by `enter`, in new network and PID namespaces. */
async function assertServes(tree: string, arch: string, prepare = "", enter = ""): Promise<void> {
  const script = `ip link set lo up\n${prepare}\n${enter} env -i PATH=/usr/bin:/bin tree=${tree} sh -ec "$0"`;
  const flags = ["--net", "--pid", "--fork", "--kill-child", "--mount-proc"];
  const options = { cwd: temporaryDirectory("serve"), deadlineMs: 900_000 };
  const result = await run("unshare", [...flags, "sh", "-ec", script, SERVE], options);
  assert.equal(result.code, 0, result.stdout + result.stderr);
  assert.match(result.stdout, /^OK\nUser alice created\ngreeting\nhello\n/);
  assert.ok(result.stdout.includes(`linux/${arch}\n`) && result.stdout.includes(version));
}

test("package: an unknown architecture → the usage, and exit code 1", async () => {
  const main = join(ROOT, "tools/package/main.ts");
  const { code, stderr } = await run(process.execPath, [main, "--arch", "mips"]);
  assert.equal(code, 1);
  assert.match(stderr, /^holdfast: unknown --arch "mips"\nusage: npm run package /);
});

describe("release", { skip: skipWithout({ debootstrap: "debootstrap", ip: "iproute2" }) }, () => {
  let release: string;
  const trees = { x64: "", arm64: "" };

  before(async () => {
    release = await buildRelease();
    const directory = temporaryDirectory("unpacked");
    for (const arch of ["x64", "arm64"] as const) {
      const name = `holdfast-${version}-linux-${arch}`;
      must("tar", "-xzf", join(release, `${name}.tar.gz`), "-C", directory);
      trees[arch] = join(directory, name);
    }
  });

  test("release: SHA256SUMS → covers every other file", () => {
    const names = readdirSync(release).filter((name) => name !== "SHA256SUMS");
    const sums = names.map(
      (name) => `${hash("sha256", readFileSync(join(release, name)))}  ${name}`,
    );
    const listed = readFileSync(join(release, "SHA256SUMS"), "utf8").trim().split("\n");
    assert.deepEqual(listed.sort(), sums.sort());
    const expected = [
      `holdfast-${version}.tgz`,
      `holdfast-client-${version}.tgz`,
      ...["x64", "arm64"].map((arch) => `holdfast-${version}-linux-${arch}.tar.gz`),
      ...["x64", "arm64"].map((arch) => `holdfast-${version}-linux-${arch}.cdx.json`),
      ...["amd64", "arm64"].map((arch) => `holdfast_${version}_${arch}.deb`),
      ...["amd64", "arm64"].map((arch) => `${ETCD}-${arch}.tar.gz`),
    ];
    assert.deepEqual(names.sort(), expected.sort());
  });

  test("release: each SBOM → exactly the archive's packages, Node.js and the console's libraries", () => {
    for (const [arch, tree] of Object.entries(trees)) {
      const text = readFileSync(
        join(release, `holdfast-${version}-linux-${arch}.cdx.json`),
        "utf8",
      );
      const { components } = JSON.parse(text) as { components: { name: string }[] };
      const installed = globSync("**/node_modules/{*,@*/*}/package.json", { cwd: tree }).map(
        (path) => (JSON.parse(readFileSync(join(tree, path), "utf8")) as { name: string }).name,
      );
      assert.deepEqual(
        components.map(({ name }) => name).sort(),
        [...installed, `node-linux-${arch}`, "diff", "preact", "uplot"].sort(),
      );
    }
  });

  test("release: the arm64 Debian package → the same files as the archive", () => {
    const root = temporaryDirectory("deb");
    const path = join(release, `holdfast_${version}_arm64.deb`);
    must("dpkg-deb", "--extract", path, root);
    assert.equal(must("dpkg-deb", "--field", path, "Architecture"), "arm64\n");
    assert.equal(
      must("diff", "-r", "--no-dereference", join(root, "opt/holdfast"), trees.arm64),
      "",
    );
  });

  test("release: this architecture's archive → has compiled code that its Node.js accepts", async () => {
    const tree = trees[process.arch as keyof typeof trees];
    const words = ["--profile-deserialization", join(tree, "dist/program/main.js"), "--version"];
    const { stdout } = await run(join(tree, "runtime/bin/node"), words);
    const [path = ""] = globSync(join(tree, "dist/program/compiled/server-texts.*"));
    const codeBytes = readFileSync(path).length - 4;
    assert.ok(stdout.includes(`Deserializing from ${codeBytes} bytes took`), stdout);
  });

  /** Unpacks only the three programs of the archive with etcd's layout, into bin/ of the result. */
  function executables(arch: string): string {
    const tree = join(temporaryDirectory("executables"), "tree");
    mkdirSync(join(tree, "bin"), { recursive: true });
    const files = ["etcd", "etcdctl", "etcdutl"].map((name) => `${ETCD}-${arch}/${name}`);
    const archive = join(release, `${ETCD}-${arch}.tar.gz`);
    must("tar", "-xzf", archive, "--strip-components=1", "-C", join(tree, "bin"), ...files);
    return tree;
  }

  test("release: each x64 archive, read-only in an empty root file system → serves an unprivileged user", async () => {
    for (const tree of [trees.x64, executables("amd64")]) {
      const prepare = `mkdir root
      mount --bind -o ro ${rootFileSystem("minimal")} root
      mount --bind -o ro ${tree} root/opt
      mount -t tmpfs none root/tmp; mount -t proc none root/proc; mount --bind /dev root/dev
      test ! -e root/usr/bin/node`;
      await assertServes(
        "/opt",
        "amd64",
        prepare,
        "chroot --userspec=65534:65534 root env -C /tmp",
      );
    }
  });

  test("release: each arm64 archive under qemu-user → serves", {
    skip:
      skipWithout({ "qemu-aarch64-static": "qemu-user-static" }) ||
      (!existsSync(`${ARM64_LIBRARIES}/lib/libstdc++.so.6`) &&
        "needs Debian's libstdc++6-arm64-cross"),
  }, async () => {
    // A wrapper, because binfmt_misc would change the whole machine.
    const qemu = `qemu-aarch64-static -L ${ARM64_LIBRARIES}`;
    // Without these, `etcd` would execute itself again, and leave the emulator.
    const settings = "MALLOC_ARENA_MAX=1 UV_THREADPOOL_SIZE=16";
    const wrapper = `#!/bin/sh\nexec env ${settings} ${qemu} "$0.arm64" "$@"\n`;
    const single = executables("arm64");
    for (const path of [join(trees.arm64, "runtime/bin/node"), ...globSync(`${single}/bin/*`)]) {
      renameSync(path, `${path}.arm64`);
      writeFileSync(path, wrapper, { mode: 0o755 });
    }
    for (const tree of [single, trees.arm64]) await assertServes(tree, "arm64");
  });

  test("release: the Debian package's completion → verbs, commands and flags in each shell", {
    skip: skipWithout({ zsh: "zsh", fish: "fish" }),
  }, () => {
    const root = temporaryDirectory("deb");
    must("dpkg-deb", "--extract", join(release, `holdfast_${version}_amd64.deb`), root);
    const share = join(root, "usr/share");
    const scripts = {
      bash: `. ${share}/bash-completion/completions/holdfast
        COMP_WORDS=($0); COMP_CWORD=$((\${#COMP_WORDS[@]} - 1))
        $(complete -p holdfast | grep -o '_holdfast'); echo "\${COMPREPLY[@]}"`,
      zsh: `fpath=(${share}/zsh/vendor-completions); autoload _holdfast
        words=(\${=0}); CURRENT=$#words
        compadd() { print -- \${(M)@:#$words[-1]*} }; _holdfast`,
      fish: `source ${share}/fish/vendor_completions.d/holdfast.fish
        complete --do-complete "$argv[1]" | cut -f 1`,
    };
    for (const [shell, script] of Object.entries(scripts)) {
      const completed = ["disa", "ctl lease k", "ctl get --keys-o", "utl snapshot re"].map(
        (words) => must(shell, "-c", script, `holdfast ${words}`).trim(),
      );
      assert.deepEqual(completed, ["disaster", "keep-alive", "--keys-only", "restore"], shell);
    }
  });
});

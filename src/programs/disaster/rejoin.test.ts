import assert from "node:assert/strict";
import { test } from "node:test";
import type { MemberRecord } from "#apply";
import { rejoinText } from "./rejoin.ts";

function member(id: bigint, name = `m${id}`): MemberRecord {
  return {
    id,
    name,
    peerUrls: [`https://h${id}:2380`],
    clientUrls: [`https://h${id}:2379`],
    isLearner: false,
  };
}

test("rejoinText: adds each lost member in turn, with the --initial-cluster of that moment", () => {
  const own = { ...member(2n), id: 77n };
  const text = rejoinText({
    directory: "/var/lib/my data",
    walDirectory: "/wal/m2",
    own,
    former: [member(3n), member(2n), member(1n)],
    replicas: [],
  });
  const flat = text.replaceAll(/ \\\n\s+/g, " ");
  const start = "holdfast --name m2 --data-dir '/var/lib/my data' --wal-dir /wal/m2";
  assert.ok(flat.includes(start), flat);
  const ctl = "holdfast ctl --endpoints=https://h2:2379";
  const wanted = [
    "export ETCD_CLUSTER_SECRET_FILE=FILE ETCDCTL_CLUSTER_SECRET_FILE=FILE",
    `${ctl} endpoint health`,
    `${ctl} member add m1 --learner --peer-urls=https://h1:2380`,
    "If it had a --wal-dir, move that aside too",
    "--initial-cluster m2=https://h2:2380,m1=https://h1:2380 --initial-cluster-state existing",
    `${ctl} member promote $(${ctl} member list | awk -F', ' '$4=="https://h1:2380"{print $1}')`,
    `${ctl} member add m3 --learner --peer-urls=https://h3:2380`,
    "--initial-cluster m2=https://h2:2380,m1=https://h1:2380,m3=https://h3:2380",
  ];
  let at = 0;
  for (const part of wanted) {
    const found = flat.indexOf(part, at);
    assert.ok(found >= 0, `${part} after position ${at} of\n${flat}`);
    at = found;
  }
  assert.equal(flat.includes("member add m2"), false);
});

/** Regression: the commands used advertised host names as listen URLs, so no member started. */
test("rejoinText: a member advertised by host name listens on 0.0.0.0 at the same port", () => {
  const own = {
    ...member(1n),
    peerUrls: ["https://m1.example.com:2380", "https://[fd00::1]:2380"],
    clientUrls: ["http://localhost:2379", "https://m1.example.com:443", "http://10.0.0.1:2379"],
  };
  const text = rejoinText({
    directory: "/d",
    walDirectory: undefined,
    own,
    former: [],
    replicas: [],
  });
  const valueOf = (flag: string): string | undefined =>
    new RegExp(`${flag} (\\S+)`).exec(text)?.[1];
  assert.equal(valueOf("--listen-peer-urls"), "'https://0.0.0.0:2380,https://[fd00::1]:2380'");
  assert.equal(valueOf("--initial-advertise-peer-urls"), `'${own.peerUrls.join()}'`);
  const listened = "http://localhost:2379,https://0.0.0.0:443,http://10.0.0.1:2379";
  assert.equal(valueOf("--listen-client-urls"), listened);
  assert.equal(valueOf("--advertise-client-urls"), own.clientUrls.join());
});

test("rejoinText: replicas stay replicas, unless one of them was recovered: then the roles swap", () => {
  const former = [1n, 2n, 3n, 4n].map((id) => member(id));
  const stepsAfter = (id: bigint): string[] => {
    const facts = { directory: "/d", walDirectory: undefined, former, replicas: [3n, 4n] };
    const text = rejoinText({ ...facts, own: { ...member(id), id: 77n } });
    return text.match(/without --replica|Add \w+|--replica|member promote/g) ?? [];
  };
  assert.equal(stepsAfter(1n).join(), "Add m2,member promote,Add m3,--replica,Add m4,--replica");
  assert.equal(
    stepsAfter(3n).join(),
    "without --replica,Add m4,member promote,Add m1,--replica,Add m2,--replica",
  );
});

test("rejoinText: members that never published → a name and a client URL like the survivor's, and a note", () => {
  const own = member(1n);
  const lost = ["https://h2:2380", "https://h1:2390"].map((url, at) => ({
    ...member(BigInt(at + 2), ""),
    peerUrls: [url],
    clientUrls: [],
  }));
  const place = { directory: "/d", walDirectory: undefined };
  const text = rejoinText({ ...place, own, former: [own, ...lost], replicas: [] });
  const flat = text.replaceAll(/ \\\n\s+/g, " ");
  assert.match(flat, /--name h2 .* --advertise-client-urls https:\/\/h2:2379 /);
  assert.match(flat, /--name h1-2390 .* --advertise-client-urls https:\/\/h1:2389 /);
  assert.equal(text.match(/never told the cluster/g)?.length, 2);
});

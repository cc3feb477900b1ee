import assert from "node:assert/strict";
import { test } from "node:test";
import { formatAddress, parseAddress, parseCidr } from "./address.ts";
import { formatLease, formatRestored, type SubnetLease, parseLease } from "./lease.ts";
import { parseNetworkConfig, type Pool } from "./network-config.ts";
import { formatSubnetFile, parseSubnetFile } from "./subnet-file.ts";

const Backend = { Type: "vxlan" };
const DUAL = { Network: "10.1.0.0/16", EnableIPv6: true, IPv6Network: "fc00::/48", Backend };

const config = (fields: object) => parseNetworkConfig(JSON.stringify(fields));

function lease(key: string, value: string): SubnetLease {
  return parseLease({
    key: `subnets/${key}`,
    value,
    createRevision: 2,
    modRevision: 2,
    leaseId: 1n,
  });
}

function describe({ network: { family }, subnetLength, min, max }: Pool): string {
  return `/${subnetLength} ${formatAddress(family, min)} ${formatAddress(family, max)}`;
}

test("address: every valid spelling parses to the canonical form, and invalid text to undefined", () => {
  assert.equal(parseCidr("10.1.2.77/24")?.text, "10.1.2.0/24");
  assert.equal(parseCidr("FC00:0:0:01::1/64")?.text, "fc00:0:0:1::/64");
  assert.equal(parseAddress("::1")?.first, 1n);
  assert.equal(parseAddress("64:ff9b::1.2.3.4")?.address, "64:ff9b::102:304");
  assert.equal(parseAddress("1:2:3:4:5:6:7:8")?.address, "1:2:3:4:5:6:7:8");
  for (const text of ["10.1.2.0", "10.1.2.0/33", "010.1.2.0/24", "10.1.2/24", "fe80::1%eth0/64"]) {
    assert.equal(parseCidr(text), undefined, text);
  }
});

test("network configuration: fields left out → flannel's defaults", () => {
  assert.equal(describe(config(DUAL).v4), "/24 10.1.1.0 10.1.255.0");
  assert.equal(describe(config(DUAL).v6 as Pool), "/64 fc00:0:0:1:: fc00:0:0:ffff::");
  assert.equal(
    describe(config({ Network: "10.1.0.0/23", Backend }).v4),
    "/25 10.1.0.128 10.1.1.128",
  );
  assert.equal(describe(config({ Network: "10.1.0.0/28", Backend }).v4), "/30 10.1.0.4 10.1.0.12");
});

test("network configuration: field names are case-insensitive, and unknown ones are reported", () => {
  const backend = { type: "VXLAN", vni: 7, port: 4789, gbp: true, directRouting: true, Prot: 1 };
  const parsed = config({ network: "10.1.0.0/16", subnetlen: 26, SubnetLength: 20, backend });
  assert.equal(parsed.v4.subnetLength, 26);
  const flags = { gbp: true, directRouting: true, learning: false };
  assert.deepEqual(parsed.backend, { type: "vxlan", vni: 7, port: 4789, mtu: undefined, ...flags });
  assert.deepEqual(parsed.unknownFields, ["SubnetLength", "Backend.Prot"]);
});

test("network configuration: invalid or unsupported → an error that names the field", () => {
  const cases: [object, RegExp][] = [
    [{ Network: null }, /Network is missing/],
    [{ Network: "10.1.0.0" }, /Network must be a network such as/],
    [{ Network: "10.1.0.0/29" }, /too small: the minimum is \/28/],
    [{ SubnetLen: 17 }, /at least four subnets/],
    [{ SubnetLen: 31 }, /SubnetLen must be an integer from 0 to 30/],
    [{ SubnetMin: "10.2.0.0" }, /SubnetMin 10.2.0.0 is not in Network/],
    [{ SubnetMax: "10.1.9.1" }, /SubnetMax 10.1.9.1 is not on a \/24 boundary/],
    [{ SubnetMin: "10.1.9.0", SubnetMax: "10.1.8.0" }, /SubnetMin is above SubnetMax/],
    [{ Backend: null }, /backend "udp" \(flannel's default\) is not supported/],
    [{ Backend: { Type: "wireguard" } }, /backend "wireguard" is not supported/],
    [{ Backend: { Type: "vxlan", VNI: "1 dev eth0" } }, /VNI must be an integer/],
    [{ EnableIPv4: false }, /IPv6-only networks are not supported/],
    [{ IPv6Network: null }, /IPv6Network is missing/],
  ];
  for (const [change, error] of cases) assert.throws(() => config({ ...DUAL, ...change }), error);
});

test("subnet lease: values written by flanneld parse, and format back to the same bytes", () => {
  const data = '{"VNI":1,"VtepMAC":"82:4b:b6:2f:54:4e"}';
  for (const [key, value] of [
    ["10.1.2.0-24", '{"PublicIP":"10.37.7.195","PublicIPv6":null}'],
    ["10.1.2.0-24", '{"PublicIP":"10.37.7.195","PublicIPv6":null,"BackendType":"host-gw"}'],
    [
      "10.1.2.0-24&fc00:0:0:2::-64",
      `{"PublicIP":"10.37.7.195","PublicIPv6":"fd00::1","BackendType":"vxlan","BackendData":${data},"BackendV6Data":${data}}`,
    ],
  ] as const) {
    assert.equal(formatLease(lease(key, value)), value);
  }
});

test("formatRestored: marks a lease as restored, and keeps its timestamp and unknown fields", () => {
  const value =
    '{"PublicIP":"10.0.0.1","BackendData":{"Key":"k"},"Id":7312345678901234567,"Holdfast":{"Since":5}}';
  const restored = lease("10.1.2.0-24", formatRestored(lease("10.1.2.0-24", value)));
  assert.deepEqual([restored.isRestored, restored.sinceMs], [true, 5]);
  assert.match(restored.value, /"BackendData":\{"Key":"k"\},"Id":7312345678901234567,/);
});

test("lease: a malformed key or value → rejected", () => {
  const good = '{"PublicIP":"10.0.0.1"}';
  for (const key of ["x", "10.1.2.1-24", "10.1.2.0-024", "10.1.2.0-24&", "10.1.2.0-24\nlink del"]) {
    assert.throws(() => lease(key, good), /does not name a subnet/, key);
  }
  const withMac = (VtepMAC: string): string =>
    JSON.stringify({ PublicIP: "10.0.0.1", BackendType: "vxlan", BackendData: { VtepMAC } });
  for (const [value, error] of [
    ["", /not valid JSON/],
    ["[]", /must be a JSON object/],
    ["{}", /PublicIP is missing/],
    ['{"PublicIP":"10.0.0.1 dev lo"}', /PublicIP must be/],
    ['{"PublicIP":"224.0.0.1"}', /PublicIP must be/],
    [withMac("02:00:00:00:00:01\nlink del eth0"), /VtepMAC must be/],
    [withMac("00:00:00:00:00:00"), /VtepMAC must be/],
    [withMac("ff:ff:ff:ff:ff:ff"), /VtepMAC must be/],
  ] as const) {
    assert.throws(() => lease("10.1.2.0-24", value), error, value);
  }
});

test("subnet.env: flanneld's names and order, with the first usable addresses", () => {
  const { v4, v6 } = lease("10.1.74.0-24&fc00:0:0:2::-64", '{"PublicIP":"10.0.0.1"}');
  const text = formatSubnetFile(config(DUAL), { v4, v6 }, 1430, true);
  assert.deepEqual(text.split("\n"), [
    "FLANNEL_NETWORK=10.1.0.0/16",
    "FLANNEL_SUBNET=10.1.74.1/24",
    "FLANNEL_IPV6_NETWORK=fc00::/48",
    "FLANNEL_IPV6_SUBNET=fc00:0:0:2::1/64",
    "FLANNEL_MTU=1430",
    "FLANNEL_IPMASQ=true",
    "",
  ]);
  assert.deepEqual(parseSubnetFile(text), { v4, v6 });
  assert.deepEqual(parseSubnetFile(text.replace(/^(.*)=(.*)$/gm, 'export $1="$2"\r')), { v4, v6 });
  assert.throws(() => parseSubnetFile("FLANNEL_SUBNET=10.1.74.1/24"), /FLANNEL_NETWORK is missing/);
});

/** Peer network metrics under etcd's names, with one series per peer. */
import type { Histogram } from "#base";
import type { PeerMetrics } from "#peer-api";
import type { Labels, MetricSource } from "#prometheus";

type LabelsOf = (row: PeerMetrics) => Labels;

const to: LabelsOf = ({ id }) => ({ To: id.toString(16) });
const from: LabelsOf = ({ id }) => ({ From: id.toString(16) });

/**
 * Returns the peer network metrics. `localId` is this member's ID, which appears in labels. `read`
 * must return the measurements for each currently known peer.
 */
export function peerMetrics(localId: bigint, read: () => readonly PeerMetrics[]): MetricSource[] {
  const both: LabelsOf = ({ id }) => ({ Local: localId.toString(16), Remote: id.toString(16) });
  return [
    knownPeers(localId, read),
    ...linkMetrics(read, both),
    ...trafficMetrics(read),
    ...sentSnapshotMetrics(read),
    ...receivedSnapshotMetrics(read),
  ];
}

/** The metric of known peers. As in etcd, it includes this member. */
function knownPeers(localId: bigint, read: () => readonly PeerMetrics[]): MetricSource {
  const Local = localId.toString(16);
  return {
    name: "etcd_network_known_peers",
    help: "1 for each known peer.",
    type: "gauge",
    samples: () =>
      [localId, ...read().map(({ id }) => id)].map((id) => ({
        labels: { Local, Remote: id.toString(16) },
        value: 1,
      })),
  };
}

function linkMetrics(read: () => readonly PeerMetrics[], both: LabelsOf): MetricSource[] {
  return [
    rows("gauge", read, {
      name: "etcd_network_active_peers",
      help: "1 for each connected peer.",
      labels: both,
      value: (row) => (row.isActive ? 1 : 0),
    }),
    rows("counter", read, {
      name: "etcd_network_disconnected_peers_total",
      help: "Disconnections from a peer.",
      labels: both,
      value: (row) => row.disconnects.value,
    }),
    histograms(read, {
      name: "etcd_network_peer_round_trip_time_seconds",
      help: "Round-trip time to a peer.",
      labels: to,
      histogram: (row) => row.roundTripSeconds,
    }),
    {
      name: "holdfast_peer_round_trip_seconds",
      help: "Shortest round-trip time to a connected peer in the last minute.",
      type: "gauge",
      samples: () =>
        read().flatMap((row) => {
          const ms = row.baseRoundTripMs;
          return ms === undefined ? [] : [{ labels: to(row), value: ms / 1000 }];
        }),
    },
    {
      name: "holdfast_peer_clock_difference_seconds",
      help: "A peer's clock minus this member's.",
      type: "gauge",
      samples: () =>
        read().flatMap((row) =>
          row.clockDifferenceSeconds === undefined
            ? []
            : [{ labels: to(row), value: row.clockDifferenceSeconds }],
        ),
    },
  ];
}

function trafficMetrics(read: () => readonly PeerMetrics[]): MetricSource[] {
  return [
    rows("counter", read, {
      name: "etcd_network_peer_sent_bytes_total",
      help: "Bytes sent to a peer.",
      labels: to,
      value: (row) => row.sentBytes.value,
    }),
    rows("counter", read, {
      name: "etcd_network_peer_received_bytes_total",
      help: "Bytes received from a peer.",
      labels: from,
      value: (row) => row.receivedBytes.value,
    }),
    rows("counter", read, {
      name: "etcd_network_peer_sent_failures_total",
      help: "Failures to send to a peer.",
      labels: to,
      value: (row) => row.sentFailures.value,
    }),
    rows("counter", read, {
      name: "etcd_network_peer_received_failures_total",
      help: "Failures to receive from a peer.",
      labels: from,
      value: (row) => row.receivedFailures.value,
    }),
  ];
}

function sentSnapshotMetrics(read: () => readonly PeerMetrics[]): MetricSource[] {
  return [
    rows("counter", read, {
      name: "etcd_network_snapshot_send_success",
      help: "Snapshots sent to a peer.",
      labels: to,
      value: (row) => row.snapshotsSent.value,
    }),
    rows("counter", read, {
      name: "etcd_network_snapshot_send_failures",
      help: "Failed snapshot transfers to a peer.",
      labels: to,
      value: (row) => row.snapshotSendFailures.value,
    }),
    rows("gauge", read, {
      name: "etcd_network_snapshot_send_inflights_total",
      help: "Snapshots being sent to a peer.",
      labels: to,
      value: (row) => row.snapshotsBeingSent,
    }),
    histograms(read, {
      name: "etcd_network_snapshot_send_total_duration_seconds",
      help: "Time to send a snapshot to a peer.",
      labels: to,
      histogram: (row) => row.snapshotSendSeconds,
    }),
  ];
}

function receivedSnapshotMetrics(read: () => readonly PeerMetrics[]): MetricSource[] {
  return [
    rows("counter", read, {
      name: "etcd_network_snapshot_receive_success",
      help: "Snapshots received from a peer.",
      labels: from,
      value: (row) => row.snapshotsReceived.value,
    }),
    rows("counter", read, {
      name: "etcd_network_snapshot_receive_failures",
      help: "Failed snapshot transfers from a peer.",
      labels: from,
      value: (row) => row.snapshotReceiveFailures.value,
    }),
    rows("gauge", read, {
      name: "etcd_network_snapshot_receive_inflights_total",
      help: "Snapshots being received from a peer.",
      labels: from,
      value: (row) => row.snapshotsBeingReceived,
    }),
    histograms(read, {
      name: "etcd_network_snapshot_receive_total_duration_seconds",
      help: "Time to receive a snapshot from a peer.",
      labels: from,
      histogram: (row) => row.snapshotReceiveSeconds,
    }),
  ];
}

interface Column {
  readonly name: string;
  readonly help: string;
  readonly labels: LabelsOf;
}

function rows(
  type: "counter" | "gauge",
  read: () => readonly PeerMetrics[],
  { name, help, labels, value }: Column & { value: (row: PeerMetrics) => number },
): MetricSource {
  const samples = () => read().map((row) => ({ labels: labels(row), value: value(row) }));
  return { name, help, type, samples };
}

function histograms(
  read: () => readonly PeerMetrics[],
  { name, help, labels, histogram }: Column & { histogram: (row: PeerMetrics) => Histogram },
): MetricSource {
  const all = () => read().map((row) => ({ labels: labels(row), histogram: histogram(row) }));
  return { name, help, type: "histogram", histograms: all };
}

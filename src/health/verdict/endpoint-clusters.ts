/**
 * Detects that the endpoints given to a command belong to more than one cluster. Clusters that were
 * started with the same flags have the same cluster ID and member IDs, so their incarnation IDs are
 * compared too.
 */

/** The cluster behind an endpoint. IDs that it does not report are undefined. */
export interface EndpointCluster {
  readonly endpoint: string;
  readonly clusterId: bigint | undefined;
  readonly incarnation: string | undefined;
}

/**
 * Groups the endpoints by cluster, and returns a description of each cluster. Empty unless the
 * endpoints are known to belong to more than one cluster.
 */
export function differentClusters(all: readonly EndpointCluster[]): string[] {
  const differ = <T>(a: T | undefined, b: T | undefined): boolean =>
    a !== undefined && b !== undefined && a !== b;
  const clusters: EndpointCluster[][] = [];
  const known = all.filter(
    ({ clusterId, incarnation }) => (clusterId ?? incarnation) !== undefined,
  );
  for (const one of known) {
    const same = clusters.find((cluster) =>
      cluster.every(
        (other) =>
          !differ(one.clusterId, other.clusterId) && !differ(one.incarnation, other.incarnation),
      ),
    );
    if (same === undefined) clusters.push([one]);
    else same.push(one);
  }
  return clusters.length > 1 ? clusters.map(clusterText) : [];
}

function clusterText(cluster: readonly EndpointCluster[]): string {
  const id = cluster.find((one) => one.clusterId !== undefined)?.clusterId;
  const incarnation = cluster.find((one) => one.incarnation !== undefined)?.incarnation;
  const identity = [
    ...(id === undefined ? [] : [`cluster ${id.toString(16)}`]),
    ...(incarnation === undefined ? [] : [`incarnation ${incarnation}`]),
  ];
  return `${cluster.map(({ endpoint }) => endpoint).join(", ")} (${identity.join(", ")})`;
}

/** A member, with or without an agent, runs at another address than the one that its data names. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { checkDisaster } from "#recovery";
import { recoverStopped, restore } from "./sim-disaster.ts";
import type { SimulatedHost } from "./sim-host.ts";
import { KINDS, MixedCluster, NOTICE_MS } from "./sim-mixed.ts";

class MovedCluster extends MixedCluster {
  static async start(kind: (typeof KINDS)[number]): Promise<MovedCluster> {
    const world = new MovedCluster(KINDS.indexOf(kind));
    await world.bootstrap();
    world.cluster.invariants.mayFork = true;
    return world;
  }

  /** Starts `host`, and returns the hosts that accept writes while the sides meet. */
  async writersWith(host: SimulatedHost): Promise<string[]> {
    const { length } = this.acknowledged;
    host.start();
    await this.cluster.run(NOTICE_MS);
    return [...new Set(this.acknowledged.slice(length).map(({ host: { name } }) => name))].sort();
  }

  /** Runs `holdfast disaster` on `host`, and returns what it has shown. */
  async choose(host: SimulatedHost): Promise<string> {
    const hosts = await this.cluster.settled(host.control.freshHosts());
    assert.equal(await this.operator.disaster([host]), host);
    return checkDisaster(hosts, host.node.process.wallMs()).text;
  }

  async assertWhole(): Promise<void> {
    await this.converge();
    await this.checkWrites();
  }
}

for (const kind of ["agents", "no agents"] as const) {
  for (const [wrong, url, kept] of [
    ["the default", "http://localhost:2380", "h3"],
    ["a tutorial's", "https://127.0.0.1:2380", "h1"],
    ["the leader's", undefined, "h1"],
  ]) {
    test(`restore of h3: with ${wrong} peer URL → it refuses clients, and all follow ${kept} once that is chosen (${kind})`, async () => {
      const world = await MovedCluster.start(kind);
      const [h1, , h3] = world.hosts;
      h3.crash();
      await world.cluster.run(NOTICE_MS / 2);
      const { peerUrls } = h3.node;
      h3.node.peerUrls = url === undefined ? world.cluster.leader().peerUrls : [url];
      await world.cluster.settled(restore([h3.node], h3.node.image()));
      h3.node.peerUrls = peerUrls;
      assert.deepEqual(await world.writersWith(h3), ["h1", "h2"]);
      await world.choose(kept === "h1" ? h1 : h3);
      await world.assertWhole();
      world.cluster.abandon();
    });
  }

  test(`a waiting host's data starts at another address, and is chosen → it serves apart, and the original goes on (${kind})`, async () => {
    const world = await MovedCluster.start(kind);
    const [, , h3] = world.hosts;
    h3.crash();
    await world.cluster.settled(recoverStopped(h3.node));
    assert.deepEqual(await world.writersWith(h3), ["h1", "h2"]);
    h3.crash();
    h3.move();
    assert.deepEqual(await world.writersWith(h3), ["h1", "h2"]);
    assert.match(await world.choose(h3), /may be a copy. The new cluster stays apart/);
    assert.deepEqual(await world.writersWith(h3), ["h1", "h2", "h3"]);
    assert.notEqual(h3.node.running.clusterId, world.hosts[0].node.running.clusterId);
    world.cluster.abandon();
  });
}

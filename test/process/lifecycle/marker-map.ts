/** One live map of the markers, which the application keeps through all steps of a run. */
import assert from "node:assert/strict";
import type { Client, LiveMap } from "#client";

const PREFIX = "/marker/";

export class MarkerMap {
  #map: LiveMap | undefined;
  readonly #client: Client;

  constructor(client: Client) {
    this.#client = client;
  }

  /** Throws unless the map equals the store. Markers are written only between the checks. */
  async assertCurrent(): Promise<void> {
    const map = (this.#map ??= await this.#client.liveMap(PREFIX));
    const { kvs } = await this.#client.kv.get(PREFIX, { prefix: true });
    assert.ifError(map.error);
    assert.deepEqual(new Map(map), new Map(kvs.map(({ key, value }) => [String(key), value])));
  }
}

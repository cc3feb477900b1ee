/** The process of a member without an agent: the shipped supervisor, wired as in the server. */
import type { Prng } from "#base";
import type { SimulatedProcess } from "#fakes";
import type { Disk, Logger } from "#io";
import type { Finding } from "#runbook";
import {
  type FactsTransport,
  type MemberRun,
  PeerDirectory,
  PlainHost,
  ReplacedFile,
  RestartingMember,
  WaitFile,
} from "#supervisor";
import { memberHost } from "../../../src/programs/server/recovery/member-host.ts";
import type { DisasterHost } from "../../../src/programs/server/recovery/serve-disaster.ts";
import { type ClusterNode, DATA } from "../cluster/node.ts";
// `memberHost` loads this module on demand, which would take real time.
import "#fleet";

interface Options {
  readonly node: ClusterNode;
  readonly process: SimulatedProcess;
  readonly disk: Disk;
  readonly entropy: Prng;
  readonly facts: FactsTransport;
  /** The peer URLs in --initial-cluster. */
  readonly listedUrls: readonly string[];
  readonly electionTimeoutMs: number;
  readonly logger: Logger;
  readonly fail: (error: Error) => void;
}

export class PlainProcess {
  directory: PeerDirectory | undefined;
  /** Undefined until the member has started. */
  control: DisasterHost | undefined;
  /** The supervisor, while the member's client port serves. */
  host: PlainHost | undefined;
  readonly #options: Options;

  constructor(options: Options) {
    this.#options = options;
    void this.#run().then(options.fail, options.fail);
  }

  findings(): Finding[] {
    return this.host?.findings() ?? [];
  }

  async #run(): Promise<Error> {
    const member = new RestartingMember(await this.#start(), {
      start: () => this.#start(),
      lock: async () => ({ release: async () => undefined }),
      restarted: async () => undefined,
    });
    this.control = memberHost(member, this.#options.process);
    return member.failed;
  }

  async #start(): Promise<MemberRun> {
    const { node, process, disk, entropy, facts, electionTimeoutMs, logger } = this.#options;
    const directory = new PeerDirectory({
      run: entropy.bytes(8).toString("hex"),
      transport: facts,
      mayAsk: () => true,
      onError: () => undefined,
      clock: process,
    });
    this.directory = directory;
    const flags = { "force-new-cluster": false };
    const start = { dataDirectory: DATA, walDirectory: undefined, flags };
    const replaced = await ReplacedFile.open(disk, start);
    const waitFile = await WaitFile.open(disk, DATA);
    const { promise: ended, resolve: end } = Promise.withResolvers<Awaited<MemberRun["ended"]>>();
    const member = await node.start({
      supervisor: { onReplaced: () => end("replaced"), onRemoved: () => end("removed") },
    });
    const recovery = new PlainHost({
      ...{ member, directory, replaced, waitFile, disk, logger, end, electionTimeoutMs },
      ...{ clock: process, timers: process, holdingTimers: process },
      name: node.host,
      advertisedUrls: node.peerUrls,
      listedUrls: this.#options.listedUrls,
      dataDirectory: DATA,
      servesAlone: false,
    });
    await recovery.start();
    this.host = recovery;
    const close = async (): Promise<void> => {
      this.host = undefined;
      await recovery.close();
      await node.stop();
    };
    return { recovery, ended, close, serving: member.published.then(() => undefined) };
  }
}

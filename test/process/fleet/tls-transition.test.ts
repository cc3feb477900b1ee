/** docs/operating/tls.md, on real processes and under load. Long suite only. */
import assert from "node:assert/strict";
import { appendFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { type Client, connect } from "#client";
import { ctl } from "../../support/harness/ctl.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { Pki } from "../../support/harness/pki.ts";
import { holdfastCommand, poll, run } from "../../support/harness/process.ts";
import { Fleet, type Host, Load } from "./harness.ts";

const WAIT_MS_MAX = 120_000;
/** Long enough for a busy machine. A leader that stops hands over at once anyway. */
const TIMING = ["--election-timeout=3000", "--heartbeat-interval=300"];

type Stage = "old" | "both" | "secret";
interface Files {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

async function holdfast(...words: string[]): Promise<void> {
  const { program, args } = holdfastCommand();
  const { code, stderr } = await run(program, [...args, ...words]);
  assert.equal(code, 0, stderr);
}

/** Three members, as a fleet with a standby or without agents, in plain text or with a CA. */
class Move {
  readonly fleet: Fleet;
  readonly oldFiles: Files | undefined;
  readonly newFiles: Files;
  readonly #isFleet: boolean;
  readonly #secret: string;
  readonly #oldFlags: string[] = [];

  private constructor(fleet: Fleet, isFleet: boolean, hasCa: boolean) {
    this.fleet = fleet;
    this.#isFleet = isFleet;
    this.#secret = join(fleet.directory, "cluster.secret");
    const at = (name: string): string => join(fleet.directory, "app", `${name}.pem`);
    this.newFiles = { ca: at("ca"), cert: at("cert"), key: at("key") };
    if (!hasCa) return;
    const [clients, peers] = [new Pki(), new Pki()];
    for (const [prefix, pki] of Object.entries({ "": clients, "peer-": peers })) {
      const { certFile, keyFile } = pki.issue("member");
      this.#oldFlags.push(`--${prefix}cert-file=${certFile}`, `--${prefix}key-file=${keyFile}`);
      this.#oldFlags.push(
        `--${prefix}trusted-ca-file=${pki.caFile}`,
        `--${prefix}client-cert-auth`,
      );
    }
    const { certFile, keyFile } = clients.issue("app");
    this.oldFiles = { ca: clients.caFile, cert: certFile, key: keyFile };
  }

  static async start(t: TestContext, isFleet: boolean, hasCa: boolean): Promise<Move> {
    const flags = ["--size=3", "--bootstrap-expect=3", "--dead-after=2m", ...TIMING];
    const move = new Move(await Fleet.create(t, isFleet ? 4 : 3, flags), isFleet, hasCa);
    const secret = `--cluster-secret-file=${move.#secret}`;
    await holdfast("pki", "init", move.#secret);
    await holdfast("pki", "client", "app", secret, `--out=${join(move.fleet.directory, "app")}`);
    if (move.oldFiles) appendFileSync(move.newFiles.ca, readFileSync(move.oldFiles.ca));
    move.fleet.firstHosts = 3;
    for (const host of move.voters) move.launch(host, "old");
    for (const host of move.voters) await move.ready(host);
    if (!isFleet) return move;
    move.launch(move.fleet.host(4), "old");
    await move.fleet.settled(3, 1);
    return move;
  }

  get voters(): Host[] {
    return this.fleet.members.slice(0, 3);
  }

  launch(host: Host, stage: Stage): void {
    const scheme = stage === "secret" || this.oldFiles ? "https" : "http";
    const url = (port: number): string => `${scheme}://127.0.0.1:${port}`;
    const [client, peer] = [url(host.ports.client), url(host.ports.peer)];
    const members = this.voters.map(({ name, ports }) => `${name}=${url(ports.peer)}`).join();
    const { program, args } = holdfastCommand();
    this.fleet.peerScheme = scheme;
    host.launch({
      ...(!this.#isFleet && {
        command: [program, ...args, ...TIMING, `--initial-cluster=${members}`],
      }),
      flags: [
        ...[`--listen-client-urls=${client}`, `--advertise-client-urls=${client}`],
        ...[`--listen-peer-urls=${peer}`, `--initial-advertise-peer-urls=${peer}`],
        ...(stage === "secret" ? [] : this.#oldFlags),
        ...(stage === "old" ? [] : [`--cluster-secret-file=${this.#secret}`]),
        ...(stage === "both" ? ["--tls-transition"] : []),
      ],
    });
  }

  async ready(host: Host): Promise<void> {
    const path = this.voters.includes(host) ? "/readyz" : "/livez";
    const logs = () =>
      this.fleet.members.map(({ name, server }) => `--- ${name}\n${server?.tail()}`);
    const isReady = async (): Promise<boolean> => {
      assert.ok(host.isRunning, host.server?.tail());
      return (await host.page(path)).status === 200;
    };
    await poll(`${host.name} is ready`, isReady, WAIT_MS_MAX).catch((error: Error) =>
      assert.fail(`${error.message}\n${logs().join("\n")}`),
    );
  }

  async restart(stage: Stage, hosts = this.fleet.members): Promise<void> {
    for (const host of hosts) {
      await host.server?.stop();
      this.launch(host, stage);
      await this.ready(host);
    }
  }

  #endpoints(files: Files | undefined): string[] {
    return this.voters.map(({ ports }) => `http${files ? "s" : ""}://127.0.0.1:${ports.client}`);
  }

  /** Without `files`, in plain text. */
  connect(files: Files | undefined): Client {
    const { ca, cert, key } = files ?? {};
    const read = (path = ""): Buffer => readFileSync(path);
    const tls = files && { tls: { ca: read(ca), cert: read(cert), key: read(key) } };
    return connect({ endpoints: this.#endpoints(files), timeoutMs: 30_000, ...tls });
  }

  /** Starts to write. The result stops, checks that no write failed, and disconnects. */
  load(t: TestContext, name: string, files: Files | undefined): () => Promise<void> {
    const client = this.connect(files);
    const load = new Load(t, { client: () => client }, name, 20);
    return async () => {
      t.diagnostic(`${name}: ${await load.verify()}`);
      client.close();
    };
  }

  ctl(files: Files | undefined, ...words: string[]): ReturnType<typeof ctl> {
    const tls = files ? [`--cacert=${files.ca}`, `--cert=${files.cert}`, `--key=${files.key}`] : [];
    return ctl([`--endpoints=${this.#endpoints(files).join()}`, ...tls, ...words]);
  }

  /** Waits until the command succeeds with an output that satisfies `isExpected`. */
  async until(files: Files | undefined, command: string, isExpected: (text: string) => boolean) {
    let last = "";
    const look = async (): Promise<boolean> => {
      await delay(500);
      const { code, stdout, stderr } = await this.ctl(files, ...command.split(" "));
      last = stdout + stderr;
      return code === 0 && isExpected(stdout.replaceAll(/\s+/g, " "));
    };
    await poll(command, look, WAIT_MS_MAX).catch(() => assert.fail(`${command}:\n${last}`));
  }
}

for (const [kind, isFleet] of Object.entries({ fleet: true, "static cluster": false })) {
  for (const [from, hasCa] of Object.entries({ "plain text": false, "its own CA": true })) {
    test(`TLS transition: a ${kind} moves from ${from} and back → no write fails, and the members stay`, {
      skip: SKIP_UNLESS_LONG,
    }, async (t) => {
      const move = await Move.start(t, isFleet, hasCa);
      const { oldFiles, newFiles, fleet } = move;
      const [first, ...others] = fleet.members as [Host, ...Host[]];
      const flat = (text: string): string => text.replaceAll(/\s+/g, " ");
      const members = flat((await move.ctl(oldFiles, "member", "list")).stdout);
      let stopOld = move.load(t, "old", oldFiles);

      await move.restart("both", [first]);
      await move.until(oldFiles, "health", (text) => /cannot reach .*h2, h3 with/.test(text));
      await first.server?.stop();
      move.launch(first, "secret");
      assert.equal((await first.server?.exited)?.code, 1);
      assert.match(first.server?.log ?? "", /running members do not accept this cluster secret: h/);
      await move.restart("both", [first, ...others]);
      await move.until(oldFiles, "health", (text) => text.includes("clients at 127.0.0.1"));

      const stopNew = move.load(t, "new", newFiles);
      await stopOld();
      await move.until(newFiles, "health", (text) => text.includes("without --tls-transition"));
      await move.restart("secret");
      const secured = members.replaceAll("http:", "https:");
      await move.until(newFiles, "member list", (text) => text === secured);
      await move.until(newFiles, "health", (text) => !/still accepts|peer port/.test(text));
      assert.notEqual((await move.ctl(oldFiles, "--command-timeout=2s", "get", "k")).code, 0);
      if (isFleet) await fleet.settled(3, 1);

      await move.restart("both");
      stopOld = move.load(t, "back", oldFiles);
      await stopNew();
      await move.until(oldFiles, "member list", (text) => text === members);
      await move.restart("old");
      await stopOld();
      await move.until(oldFiles, "member list", (text) => text === members);
      if (isFleet) await fleet.settled(3, 1);
    });
  }
}

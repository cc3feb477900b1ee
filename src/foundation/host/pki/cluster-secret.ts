/** Holds the contents of the cluster secret file in memory, and reloads them when it changes. */
import { codeOf, errorText } from "#base";
import type { Logger } from "#io";
import { FileCheck } from "../files/file-check.ts";
import { Callers } from "./callers.ts";
import { readSecretFile, secretFileStamp } from "./secret-file.ts";
import { formatSecretFile, type LearnedRevocations, type SecretFile } from "./secret-format.ts";

/**
 * If a reloaded secret file lacks earlier revocations, a warning lists them. It lists at most this
 * many names and this many serial numbers.
 */
const LOST_LOGGED_MAX = 20;

type SecretLogger = Pick<Logger, "info" | "warn" | "error">;

export class ClusterSecret {
  readonly path: string;
  /**
   * The certificates in use on each port. They are tracked here so that they outlive the listeners,
   * which an agent recreates whenever its role changes.
   */
  readonly callers = { client: new Callers(), peer: new Callers() };
  /** Revocations learned from other hosts. To change them, assign a new array. */
  learned: readonly LearnedRevocations[] = [];
  readonly #logger: SecretLogger;
  #file: SecretFile;
  #stamp: string;
  readonly #check: FileCheck;

  private constructor(path: string, logger: SecretLogger, stamp: string, file: SecretFile) {
    this.path = path;
    this.#logger = logger;
    this.#stamp = stamp;
    this.#file = file;
    this.#check = new FileCheck(`the cluster secret ${path}`, (failure) => this.#reload(failure));
  }

  /** Reads the secret file. Throws HostError if it cannot be used. */
  static async open(path: string, logger: SecretLogger): Promise<ClusterSecret> {
    const stamp = await secretFileStamp(path);
    return new ClusterSecret(path, logger, stamp, await readSecretFile(path));
  }

  /** The file's last valid contents. The same object is returned until they change. */
  get file(): SecretFile {
    return this.#file;
  }

  /** Why the secret file is currently unusable, or undefined if it is usable. */
  get failure(): string | undefined {
    return this.#check.failure;
  }

  /** Rereads the file if it has changed. Never rejects. */
  refresh(): Promise<void> {
    return this.#check.run();
  }

  async #reload(lastFailure: string | undefined): Promise<string | undefined> {
    try {
      const stamp = await secretFileStamp(this.path);
      if (stamp === this.#stamp && lastFailure === undefined) return undefined;
      const file = await readSecretFile(this.path);
      this.#stamp = stamp;
      if (formatSecretFile(file) === formatSecretFile(this.#file)) return undefined;
      this.#warnOfLostRevocations(file);
      this.#file = file;
      this.#logger.info("reloaded the cluster secret file", {
        current: file.current.id,
        next: file.next?.id,
        previous: file.previous?.id,
        revocations: file.revokedSerials.size + file.revokedNames.size,
      });
      return undefined;
    } catch (error) {
      // The usual message for a missing file suggests creating a secret. Omit that advice here: the
      // cluster already has a secret, and a new one would cut this host off.
      const message =
        codeOf((error as Error).cause) === "ENOENT"
          ? `cluster secret file ${this.path} cannot be read: it does not exist; ` +
            "copy it from another host"
          : errorText(error);
      if (message === lastFailure) return message;
      this.#logger.error("the cluster secret file cannot be used; keeping its previous contents", {
        error: message,
      });
      return message;
    }
  }

  #warnOfLostRevocations(next: SecretFile): void {
    const serials = [...this.#file.revokedSerials].filter((one) => !next.revokedSerials.has(one));
    const names = [...this.#file.revokedNames]
      .filter(([name, count]) => (next.revokedNames.get(name) ?? 0) < count)
      .map(([name]) => name);
    const count = serials.length + names.length;
    if (count === 0) return;
    this.#logger.warn(
      "the new cluster secret file lacks revocations that this host had, so they apply only " +
        "while another host's file has them; if an older file was copied here, " +
        "copy the latest one to every host",
      {
        path: this.path,
        count,
        names: names.slice(0, LOST_LOGGED_MAX).join(),
        serials: serials.slice(0, LOST_LOGGED_MAX).join(),
      },
    );
  }
}

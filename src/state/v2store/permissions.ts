/**
 * The v3 permissions that a v2 request needs. A file "/a" counts as the key "/a", and a directory
 * "/a" as the prefix "/a/", because reading or deleting it reaches what is inside.
 */
import type { Authorizer, Caller } from "#auth";
import type { Key } from "#base";
import type { EtcdError } from "#errors";
import type { V2Request } from "#wire";
import type { V2Reader } from "./types.ts";

export class V2Permissions {
  readonly #store: Pick<V2Reader, "kindOf">;
  readonly #authorizer: Pick<Authorizer, "checkRange">;

  constructor(store: Pick<V2Reader, "kindOf">, authorizer: Pick<Authorizer, "checkRange">) {
    this.#store = store;
    this.#authorizer = authorizer;
  }

  checkRead(caller: Caller, key: Key): EtcdError | undefined {
    const kind = this.#store.kindOf(key);
    if (kind !== undefined) return this.check(caller, "read", key, kind);
    // The key does not exist. Let the caller learn that if it may read the key either as a file or
    // as a directory. `check` returns an error, so `&&` denies only if both checks fail.
    return this.check(caller, "read", key, "file") && this.check(caller, "read", key, "directory");
  }

  /**
   * Checks permission for a v2 write. It needs read permission too, because responses and errors
   * show the previous value.
   */
  checkWrite(caller: Caller, request: V2Request): EtcdError | undefined {
    const { method, key, dir, recursive } = request;
    if (method === "SYNC") return undefined;
    const wanted = method === "POST" || dir || recursive ? "directory" : "file";
    const present = this.#store.kindOf(key) ?? wanted;
    for (const kind of method === "DELETE" ? [present] : ([present, wanted] as const)) {
      const denial =
        this.check(caller, "write", key, kind) ?? this.check(caller, "read", key, kind);
      if (denial !== undefined) return denial;
    }
    return undefined;
  }

  check(
    caller: Caller,
    access: "read" | "write",
    key: Key,
    kind: "file" | "directory",
  ): EtcdError | undefined {
    if (kind === "file") return this.#authorizer.checkRange(caller, access, key, "");
    const stem = key === "/" ? "" : key;
    // "0" is the byte after "/".
    return this.#authorizer.checkRange(caller, access, `${stem}/`, `${stem}0`);
  }
}

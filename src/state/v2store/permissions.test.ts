import assert from "node:assert/strict";
import { test } from "node:test";
import { ANONYMOUS } from "#auth";
import { errors } from "#errors";
import { emptyV2Request, type V2Request } from "#wire";
import { V2Permissions } from "./permissions.ts";

/** "/f" is a file and "/d" a directory. `granted` lists "read /key" and "write /prefix/". */
function permissionsOf(...granted: string[]): V2Permissions {
  const kinds = new Map([
    ["/f", "file"],
    ["/d", "directory"],
  ] as [string, "file" | "directory"][]);
  return new V2Permissions(
    { kindOf: (key) => kinds.get(key) },
    {
      checkRange: (_caller, access, key) =>
        granted.includes(`${access} ${key}`) ? undefined : errors.PermissionDenied,
    },
  );
}

function mayWrite(
  granted: string[],
  method: V2Request["method"],
  more: Partial<V2Request>,
): boolean {
  const request = { ...emptyV2Request(method), ...more };
  return permissionsOf(...granted).checkWrite(ANONYMOUS, request) === undefined;
}

const both = (key: string): string[] => [`read ${key}`, `write ${key}`];

test("v2 permissions: reading a directory needs permission on its prefix, and reading a file on its key", () => {
  const mayRead = (granted: string, key: string): boolean =>
    permissionsOf(granted).checkRead(ANONYMOUS, key) === undefined;
  assert.deepEqual([mayRead("read /d", "/d"), mayRead("read /d/", "/d")], [false, true]);
  assert.deepEqual([mayRead("read /f/", "/f"), mayRead("read /f", "/f")], [false, true]);
  assert.deepEqual([mayRead("read /x/", "/x"), mayRead("read /f", "/x")], [true, false]);
});

test("v2 permissions: permission on the key /d but not the prefix /d/ does not allow deleting that directory or giving it a TTL", () => {
  assert.equal(mayWrite(both("/d"), "DELETE", { key: "/d", recursive: true }), false);
  assert.equal(mayWrite(both("/d"), "PUT", { key: "/d", prevExist: true, expiresAtMs: 1 }), false);
  assert.equal(mayWrite(both("/f"), "PUT", { key: "/f", dir: true, expiresAtMs: 1 }), false);
  assert.equal(mayWrite(both("/d/"), "DELETE", { key: "/d", recursive: true }), true);
  assert.equal(mayWrite(both("/f"), "DELETE", { key: "/f", recursive: true }), true);
});

test("v2 permissions: a write also needs read permission, and expiry needs none", () => {
  assert.equal(mayWrite(["write /f"], "PUT", { key: "/f" }), false);
  assert.equal(mayWrite(both("/f"), "PUT", { key: "/f" }), true);
  assert.equal(mayWrite([], "SYNC", {}), true);
});

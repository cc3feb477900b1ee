/** The view of users and roles. */
import type { AccessView, PermissionView } from "../api.ts";
import { keyText } from "./format.tsx";
import { Await, useCall } from "./loading.tsx";
import { Card, Empty, Table, type ViewProps } from "./parts.tsx";
import { countOf, Link, urlOf } from "./router.tsx";

export function Access({ params }: ViewProps) {
  const page = countOf(params.page);
  return (
    <Await loaded={useCall("access", { page }, { everyMs: 5_000, isCostly: true })}>
      {({ isEnabled, hasMore, users, roles }) => (
        <>
          {!isEnabled && (
            <p class="notice warning">Authentication is off, so every client may do everything.</p>
          )}
          <Users users={users} />
          <Roles roles={roles} />
          <p class="toolbar">
            {page > 0 && <Link to={urlOf("/users", { page: page - 1 })}>Previous</Link>}
            {hasMore && <Link to={urlOf("/users", { page: page + 1 })}>Next</Link>}
          </p>
        </>
      )}
    </Await>
  );
}

function Users({ users }: Pick<AccessView, "users">) {
  const rows = users.map(({ name, roles }) => [
    <strong>{name}</strong>,
    <span class="wrap">{roles.join(", ") || "–"}</span>,
  ]);
  return (
    <Card title="Users">
      {rows.length === 0 ? (
        <Empty title="No users" text="Add one with `holdfast ctl user add NAME`." />
      ) : (
        <Table label="Users" head={["Name", "Roles"]} rows={rows} />
      )}
    </Card>
  );
}

function Roles({ roles }: Pick<AccessView, "roles">) {
  const rows = roles.map(({ name, permissions }) => {
    // The role root has every right, whatever it was granted.
    const lines = name === "root" ? ["everything"] : permissions.map(permissionText);
    return [
      <strong>{name}</strong>,
      lines.length === 0 ? undefined : lines.map((line) => <span class="block wrap">{line}</span>),
    ];
  });
  return (
    <Card title="Roles">
      {rows.length === 0 ? (
        <Empty title="No roles" text="Add one with `holdfast ctl role add NAME`." />
      ) : (
        <Table label="Roles" head={["Name", "Permissions"]} rows={rows} />
      )}
    </Card>
  );
}

function permissionText({ access, span, key, rangeEnd }: PermissionView): string {
  const keys = {
    key: `the key ${keyText(key)}`,
    prefix: `the prefix ${keyText(key)}`,
    range: `from ${keyText(key)} to before ${keyText(rangeEnd)}`,
    from: `from ${keyText(key)} on`,
    all: "all keys",
  };
  return `${access}: ${keys[span]}`;
}

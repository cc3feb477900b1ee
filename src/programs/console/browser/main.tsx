/** The browser entry point. Renders the login form, or the navigation and the current view. */
import { type FunctionComponent, render } from "preact";
import { useEffect, useLayoutEffect, useState } from "preact/hooks";
import type { Failure, IdentityView } from "../api.ts";
import { Access } from "./access.tsx";
import { Changes } from "./changes.tsx";
import { call, setSession } from "./client.tsx";
import { Cluster } from "./cluster.tsx";
import { ContactNotice, keepContact } from "./contact.tsx";
import { forgetDrafts } from "./drafts.tsx";
import { Events } from "./events.tsx";
import { keyText } from "./format.tsx";
import { Keys } from "./keys.tsx";
import { Leases } from "./leases.tsx";
import { Load } from "./load.tsx";
import { Await, useCall } from "./loading.tsx";
import { Empty, Form, Problem, type ViewProps } from "./parts.tsx";
import { Link, urlOf, useRoute } from "./router.tsx";
import { Fleet, Guards, Subnets } from "./tables.tsx";
import { Usage } from "./usage.tsx";
import { Writes } from "./writing.tsx";

const VIEWS: readonly [path: string, title: string, view: FunctionComponent<ViewProps>][] = [
  ["/", "Cluster", Cluster],
  ["/keys", "Keys", Keys],
  ["/changes", "Changes", Changes],
  ["/usage", "Usage", Usage],
  ["/load", "Load", Load],
  ["/events", "Events", Events],
  ["/leases", "Leases", Leases],
  ["/users", "Users", Access],
  ["/guards", "Guards", Guards],
  ["/subnets", "Subnets", Subnets],
  ["/fleet", "Fleet", Fleet],
];

/** The views that take a prefix, and so work for a user who may read only some keys. */
const PREFIX_VIEWS = ["/keys", "/changes", "/usage"];

function Readable({ path, identity }: { path: string; identity: IdentityView }) {
  return (
    <p class="toolbar muted">
      Your user may read:
      {identity.readable.map(({ span, key }) => (
        <Link
          class="mono"
          to={
            span === "key"
              ? urlOf("/keys", { key })
              : urlOf(path, { prefix: span === "all" ? "" : key })
          }
        >
          {span === "all" ? "all keys" : keyText(key)}
        </Link>
      ))}
    </p>
  );
}

function NotFound() {
  return <Empty title="No such page" text="Choose a view from the navigation." />;
}

function App() {
  const { path, params } = useRoute();
  const { data: session, error } = useCall("session", {}, { everyMs: 5_000 });
  const identity = useCall("identity", session && {}).data;
  const [, title = "Not found", View = NotFound] = VIEWS.find(([own]) => own === path) ?? [];
  useEffect(() => {
    document.title = `${title} · Holdfast`;
  }, [title]);
  if (error?.kind === "login") return <Login asksName={error.message === "cluster"} />;
  const logOut = () => {
    forgetDrafts();
    void call("logout", {}).finally(() => setSession(""));
  };
  return (
    <>
      <header class="top">
        <span class="brand">
          <img src="/icon.svg" alt="" width={24} height={24} /> Holdfast
        </span>
        <nav aria-label="Views">
          {VIEWS.filter(([to]) => to !== "/fleet" || session?.hasFleet || path === to).map(
            ([to, name]) => (
              <Link key={to} to={to} aria-current={to === path && "page"}>
                {name}
              </Link>
            ),
          )}
        </nav>
        {session && (
          <span class="muted">
            {session.user !== undefined && <b>{session.user} · </b>}
            {session.allowsWrites ? "Writes allowed" : "Read-only"}
          </span>
        )}
        {session && session.auth !== "none" && (
          <button type="button" class="small" onClick={logOut}>
            Log out
          </button>
        )}
      </header>
      <main class="stack">
        <h1 class="hidden">{title}</h1>
        <div class="stack notices">
          <ContactNotice />
          <Writes />
        </div>
        {PREFIX_VIEWS.includes(path) && identity?.readable[0] && (
          <Readable path={path} identity={identity} />
        )}
        {session ? (
          <View params={params} allowsWrites={session.allowsWrites} identity={identity} />
        ) : (
          <Await loaded={{ error }}>{NotFound}</Await>
        )}
      </main>
    </>
  );
}

function Login({ asksName }: { asksName: boolean }) {
  const [error, setError] = useState<Failure>();
  const [isBusy, setBusy] = useState(false);
  useLayoutEffect(() => document.querySelector("input")?.focus(), []);
  const logIn = (field: (name: string) => string) => {
    const request = { name: field("name"), secret: field("secret") };
    setBusy(true);
    setError(undefined);
    void call("login", request)
      .then(({ session }) => setSession(session), setError)
      .finally(() => setBusy(false));
  };
  return (
    <main class="login">
      <Form class="card body stack" onSubmit={logIn}>
        <h1 class="brand">
          <img src="/icon.svg" alt="" width={24} height={24} /> Log in to Holdfast
        </h1>
        {asksName && (
          <label>
            User
            <input name="name" autocomplete="username" required />
          </label>
        )}
        <label>
          {asksName ? "Password" : "Access token"}
          <input name="secret" type="password" autocomplete="current-password" required />
        </label>
        <Problem error={error} />
        <button type="submit" class="primary" disabled={isBusy}>
          {isBusy ? "Logging in…" : "Log in"}
        </button>
      </Form>
    </main>
  );
}

void keepContact();
render(<App />, document.body.appendChild(document.createElement("div")));

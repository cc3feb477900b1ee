/** The browser entry point. Renders the login form, or the navigation and the current view. */
import { type FunctionComponent, render } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { Failure } from "../api.ts";
import { Access } from "./access.tsx";
import { call, setSession, useCall } from "./client.tsx";
import { Cluster } from "./cluster.tsx";
import { Events } from "./events.tsx";
import { Keys } from "./keys.tsx";
import { Load } from "./load.tsx";
import { Empty, Form, Problem, type ViewProps } from "./parts.tsx";
import { Link, useRoute } from "./router.tsx";
import { Fleet, Guards, Leases, Subnets } from "./tables.tsx";
import { Usage } from "./usage.tsx";

const VIEWS: readonly [path: string, title: string, view: FunctionComponent<ViewProps>][] = [
  ["/", "Cluster", Cluster],
  ["/keys", "Keys", Keys],
  ["/usage", "Usage", Usage],
  ["/load", "Load", Load],
  ["/events", "Events", Events],
  ["/leases", "Leases", Leases],
  ["/users", "Users", Access],
  ["/guards", "Guards", Guards],
  ["/subnets", "Subnets", Subnets],
  ["/fleet", "Fleet", Fleet],
];

function NotFound() {
  return <Empty title="No such page" text="Choose a view from the navigation." />;
}

function App() {
  const { path, params } = useRoute();
  const { data: session, error } = useCall("session", {}, { everyMs: 5_000 });
  const [, title = "Not found", View = NotFound] = VIEWS.find(([own]) => own === path) ?? [];
  useEffect(() => {
    document.title = `${title} · Holdfast`;
  }, [title]);
  if (error?.kind === "login") return <Login asksName={error.message === "cluster"} />;
  const logOut = () => void call("logout", {}).finally(() => setSession(""));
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
          <span class="muted">{session.allowsWrites ? "Writes allowed" : "Read-only"}</span>
        )}
        {session && session.auth !== "none" && (
          <button type="button" class="small" onClick={logOut}>
            Log out
          </button>
        )}
      </header>
      <main class="stack">
        <h1 class="hidden">{title}</h1>
        {session ? (
          <View params={params} allowsWrites={session.allowsWrites} />
        ) : (
          <Problem error={error} />
        )}
      </main>
    </>
  );
}

function Login({ asksName }: { asksName: boolean }) {
  const [error, setError] = useState<Failure>();
  const logIn = (field: (name: string) => string) => {
    const request = { name: field("name"), secret: field("secret") };
    call("login", request).then(({ session }) => setSession(session), setError);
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
        <button type="submit" class="primary">
          Log in
        </button>
      </Form>
    </main>
  );
}

render(<App />, document.body.appendChild(document.createElement("div")));

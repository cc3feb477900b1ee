/** CPU and heap profiles for `go tool pprof`. Import it on demand: it loads node:inspector. */
export { ProfilePages } from "./pages.ts";

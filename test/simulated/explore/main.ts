/** `npm run explore`: runs the explorer of timelines, that of Raft or, without arguments, both. */
const [first] = process.argv.slice(2);
if (first === "histories") process.argv.splice(2, 1);
if (first === "histories" || first === undefined) await import("./timelines/main.ts");
if (first !== "histories") await import("./raft-main.ts");

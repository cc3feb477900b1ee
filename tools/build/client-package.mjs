/**
 * `node tools/build/client-package.mjs DIR`: makes DIR/client/ of the compiled modules in DIR. That
 * directory is the npm package `holdfast-client`, and also what `holdfast/client` resolves to.
 *
 * The code is one CommonJS file, which Jest loads without flags. `import` gets a wrapper of it, so
 * a program that uses both `import` and `require` has each class only once.
 */
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, dirname, isAbsolute, join, relative, resolve } from "node:path";
import { transform } from "esbuild";
import { rollup } from "rollup";
import { ROOT } from "./setup.mjs";

const directory = resolve(process.argv[2]);
const target = join(directory, "client");
const ENTRY = "clients/client/index";
const SPECIFIER = /(?<=from |import\(|import )"(\.[^"]*)\.[jt]s"/g;
const IMPORTED = /\{([^{}]*)\} from "|import\("[^"]+"\)\.(\w+)/g;

function write(path, text) {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
}

/** Returns the names that the library exports. */
async function writeCode() {
  const bundle = await rollup({
    input: join(directory, `${ENTRY}.js`),
    external: (id) => !id.startsWith(".") && !isAbsolute(id),
    treeshake: { moduleSideEffects: "no-external" },
    onwarn: (warning) => {
      if (warning.code !== "UNUSED_EXTERNAL_IMPORT") throw new Error(warning.message);
    },
  });
  const { output } = await bundle.generate({ format: "cjs", generatedCode: "es2015" });
  await bundle.close();
  const [{ code, exports, imports, dynamicImports }] = output;
  const foreign = [...imports, ...dynamicImports].filter((id) => !id.startsWith("node:"));
  if (code.includes("createRequire(")) foreign.push("createRequire");
  if (foreign.length > 0) throw new Error(`the client library must not load ${foreign.join(", ")}`);
  // A bundler that writes an ES module cannot translate a `require` of a built-in module.
  const portable = code.replace(/\brequire\((?=["']node:)/g, "process.getBuiltinModule(");
  // This drops the comments, and keeps the code readable in a stack trace.
  const { code: library } = await transform(portable, { target: "node26" });
  write(join(target, "index.js"), library);
  return exports;
}

/**
 * The declarations that the library's own lead to, by module. Of another module's index, only those
 * lines are kept that export a name which is imported somewhere.
 */
function declarations(wanted = new Set()) {
  const before = wanted.size;
  const texts = new Map([[join(directory, ENTRY), ""]]);
  const namesIn = (list) => list.match(/\w+/g)?.filter((name) => name !== "type") ?? [];
  for (const module of texts.keys()) {
    let text = readFileSync(`${module}.d.ts`, "utf8");
    if (basename(module) === "index" && module !== join(directory, ENTRY)) {
      const keep = (line, list) => (namesIn(list).some((name) => wanted.has(name)) ? line : "");
      text = text.replace(/^export (?:type )?\{([^}]*)\} from .*\n/gm, keep);
    } else {
      for (const [, list, name] of text.matchAll(IMPORTED)) {
        for (const one of namesIn(list ?? name)) wanted.add(one);
      }
    }
    text = text.replace(SPECIFIER, (_, path) => {
      const next = resolve(dirname(module), path);
      if (!texts.has(next)) texts.set(next, "");
      return `"${path}.js"`;
    });
    texts.set(module, text);
  }
  return wanted.size === before ? texts : declarations(wanted);
}

/** Without `#private`, TypeScript accepts one package's `Client` where the other's is expected. */
function writeTypes() {
  for (const [module, text] of declarations()) {
    const path = join(target, "types", `${relative(directory, module)}.d.ts`);
    write(path, text.replace(/^ *#private;\n/gm, ""));
  }
  write(
    join(target, "index.d.ts"),
    `/// <reference types="node" />\nexport * from "./types/${ENTRY}.js";\n`,
  );
  write(join(target, "index.d.mts"), 'export * from "./index.js";\n');
}

function writeManifest() {
  const { version, license, engines, repository } = JSON.parse(
    readFileSync(join(ROOT, "package.json"), "utf8"),
  );
  const manifest = {
    name: "holdfast-client",
    version,
    description: "A client for Holdfast and etcd, with locks, leader election and live maps",
    keywords: ["etcd", "holdfast", "client", "lock", "leader-election"],
    license,
    repository,
    type: "commonjs",
    engines,
    main: "./index.js",
    types: "./index.d.ts",
    exports: {
      ".": {
        import: { types: "./index.d.mts", default: "./index.mjs" },
        default: { types: "./index.d.ts", default: "./index.js" },
      },
      "./package.json": "./package.json",
    },
  };
  write(join(target, "package.json"), `${JSON.stringify(manifest, undefined, 2)}\n`);
  copyFileSync(join(ROOT, "LICENSE"), join(target, "LICENSE"));
  copyFileSync(join(ROOT, "tools", "package", "client-readme.md"), join(target, "README.md"));
}

const names = await writeCode();
write(join(target, "index.mjs"), `export { ${names.join(", ")} } from "./index.js";\n`);
writeTypes();
writeManifest();
// The embedded member's clients are then of the same classes.
for (const extension of ["js", "d.ts"]) {
  write(join(directory, `${ENTRY}.${extension}`), 'export * from "../../client/index.mjs";\n');
}

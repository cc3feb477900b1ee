/** The descriptors of all files in proto/, as `npm run proto` generated them. */
import { globSync } from "node:fs";
import { join } from "node:path";
import type { DescFile } from "@bufbuild/protobuf";

const modules = await Promise.all(
  globSync(join(import.meta.dirname, "../../test/process/contract/gen/**/*_pb.ts"))
    .toSorted()
    .map((path) => import(path) as Promise<Record<string, DescFile>>),
);

export const PROTO_FILES: readonly DescFile[] = modules.flatMap((exported) =>
  Object.values(exported).filter(({ kind }) => kind === "file"),
);

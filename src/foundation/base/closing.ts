/** Runs `use` on the opened resource, and then closes the resource, even if `use` fails. */
export async function closing<R extends { close(): Promise<void> | void }, T>(
  opening: R | Promise<R>,
  use: (resource: R) => Promise<T> | T,
): Promise<T> {
  const resource = await opening;
  try {
    return await use(resource);
  } finally {
    await resource.close();
  }
}

/** Language features that the library needs and Node.js 20 lacks. No effect on newer versions. */
if (!Object.hasOwn(Promise, "withResolvers")) {
  Object.defineProperty(Promise, "withResolvers", {
    configurable: true,
    writable: true,
    value: <T>(): PromiseWithResolvers<T> => {
      const resolvers: Partial<PromiseWithResolvers<T>> = {};
      resolvers.promise = new Promise<T>((resolve, reject) => {
        Object.assign(resolvers, { resolve, reject });
      });
      return resolvers as PromiseWithResolvers<T>;
    },
  });
}

if (!Object.hasOwn(Map, "groupBy")) {
  Object.defineProperty(Map, "groupBy", {
    configurable: true,
    writable: true,
    value: <K, T>(items: Iterable<T>, keyOf: (item: T, index: number) => K): Map<K, T[]> => {
      const groups = new Map<K, T[]>();
      for (const [index, item] of [...items].entries()) {
        const key = keyOf(item, index);
        const group = groups.get(key);
        if (group === undefined) groups.set(key, [item]);
        else group.push(item);
      }
      return groups;
    },
  });
}

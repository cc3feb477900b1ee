/**
 * Language features that an embedded member needs and Node.js 20 lacks. The client library is built
 * without this file, so that it changes no globals.
 */
import { withResolvers } from "./with-resolvers.ts";

if (!Object.hasOwn(Promise, "withResolvers")) {
  Object.defineProperty(Promise, "withResolvers", {
    configurable: true,
    writable: true,
    value: withResolvers,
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

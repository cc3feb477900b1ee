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

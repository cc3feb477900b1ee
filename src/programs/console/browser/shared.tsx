/** State that outlives components. */
import { useLayoutEffect, useState } from "preact/hooks";

export class Shared<Value> {
  #value: Value;
  readonly #listeners = new Set<() => void>();

  constructor(value: Value) {
    this.#value = value;
  }

  get value(): Value {
    return this.#value;
  }

  set value(value: Value) {
    this.#value = value;
    for (const listener of this.#listeners) listener();
  }

  /** A hook that returns the value, and renders the component again when it changes. */
  use(): Value {
    const [, render] = useState({});
    useLayoutEffect(() => {
      const listener = () => render({});
      this.#listeners.add(listener);
      return () => void this.#listeners.delete(listener);
    }, []);
    return this.#value;
  }
}

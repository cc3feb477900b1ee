/** Unsaved edits. They last as long as the browser tab, or until they are saved or discarded. */
import { useState } from "preact/hooks";
import type { Failure } from "../api.ts";

export interface Draft {
  readonly name: string;
  readonly value: string;
  /** The value and the revision that the edit began with. */
  readonly text: string;
  readonly modRevision: number;
}

export function forgetDrafts(): void {
  sessionStorage.clear();
}

export function useDraft(id: string, fresh: Draft) {
  const [stored] = useState(() => JSON.parse(sessionStorage.getItem(id) ?? "null") as Draft | null);
  const [draft, setDraft] = useState(stored ?? fresh);
  const [error, setError] = useState<Failure>();
  const forget = () => sessionStorage.removeItem(id);
  const change = (fields: Partial<Draft>) => {
    const next = { ...draft, ...fields };
    setDraft(next);
    try {
      sessionStorage.setItem(id, JSON.stringify(next));
      setError(undefined);
    } catch {
      forget();
      const message = "The browser cannot store this draft. Copy it before you close the dialog.";
      setError({ kind: "refused", message });
    }
  };
  const discard = () => {
    forget();
    setDraft(fresh);
  };
  return { draft, isRestored: draft === stored, error, change, forget, discard };
}

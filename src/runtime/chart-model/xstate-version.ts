/** Recognizes the machines of other major versions of XState by their fields. */

/** Returns the end of an error message for such a machine, and undefined for any other value. */
export function unsupportedVersionOf(value: unknown): string | undefined {
  const { __xstatenode, getInitialSnapshot, root, implementations } = Object(value);
  if (typeof getInitialSnapshot !== 'function') {
    return __xstatenode === true ? 'an XState 4 machine; migrate it to XState 5' : undefined;
  }
  if (root?.machine?.sources === undefined || implementations !== undefined) return undefined;
  return "an XState 6 machine; Conclave supports only XState 5, so run 'npm install xstate@5'";
}

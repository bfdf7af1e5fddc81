/**
 * Decides which messages arrive exactly once. `startSystem`, `testSystem`, the search and the
 * playground all ask this module, so that they cannot disagree.
 */

/** The parts of a system's definition that decide the kinds of its links. */
export interface LinkSource {
  readonly actors: Readonly<Record<string, { readonly persist?: boolean }>>;
  readonly families?: Readonly<Record<string, { readonly persist?: boolean }>>;
  readonly lossy?: boolean | readonly string[];
}

/**
 * Returns the actors and families that persist, and that the module does not call `lossy`. A link
 * is reliable if both of its ends are among them. Any other link may lose messages.
 */
export function reliableNamesOf({ actors, families, lossy = false }: LinkSource): Set<string> {
  const isLossy = (name: string): boolean =>
    typeof lossy === 'boolean' ? lossy : lossy.includes(name);
  const specs = Object.entries({ ...actors, ...families });
  return new Set(specs.filter(([name, it]) => it.persist && !isLossy(name)).map(([name]) => name));
}

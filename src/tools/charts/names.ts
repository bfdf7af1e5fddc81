/**
 * Creates identifiers for formats that allow fewer characters than state keys do. Different keys
 * always get different identifiers, even if they are equal after sanitizing.
 */

/** Returns a unique name for each text, in order. Duplicate texts also get distinct names. */
export function distinctNames(
  texts: readonly string[],
  spell: (text: string) => string,
): readonly string[] {
  // Reserve the texts that are already valid names, so that no generated name takes them.
  const kept = new Set(texts.filter((text) => spell(text) === text));
  const taken = new Set<string>();
  return texts.map((text) => {
    let name = spell(text);
    for (let n = 2; taken.has(name) || (name !== text && kept.has(name)); n++) {
      name = spell(`${text}_${n}`);
    }
    taken.add(name);
    return name;
  });
}

/** Maps each key to a unique name. `rootName` stands for the root's path, which is empty. */
export function namesByKey(
  keys: readonly string[],
  spell: (text: string) => string,
  rootName = '',
): ReadonlyMap<string, string> {
  const texts = keys.map((key) => key || rootName);
  return new Map(distinctNames(texts, spell).map((name, at) => [keys[at] as string, name]));
}

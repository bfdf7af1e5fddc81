/** Lazily filled maps. */

interface MapLike<K, V> {
  get(key: K): V | undefined;
  set(key: K, value: V): unknown;
}

/** Returns the value for a key of a `Map` or `WeakMap`. Creates and stores it if it is missing. */
export function getOrAdd<K, V>(map: MapLike<K, V>, key: K, create: () => NoInfer<V>): V {
  const known = map.get(key);
  if (known !== undefined) return known;
  const value = create();
  map.set(key, value);
  return value;
}

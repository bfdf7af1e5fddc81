/**
 * Decides whether a remote client's cluster has been replaced by another. The client's sessions,
 * locks and cached state are void in the other cluster, so the client must not continue there.
 */

/** A server of another cluster, at an address where the client expected its own. */
export interface ForeignServer {
  readonly place: string;
  readonly cluster: string;
  /** The cluster from whose backup or recovered data that cluster was created, or ''. */
  readonly restoredFrom: string;
}

/**
 * Returns the reason for closing a client that has reached no server of `cluster`. `places` are the
 * addresses of that cluster's servers. An unrelated server at a minority of them proves nothing:
 * the address may have been reused while the client's own servers restart.
 */
export function whyReplaced(
  cluster: string,
  places: readonly string[],
  foreign: readonly ForeignServer[],
): string | undefined {
  const remedy = 'its locks and sessions are void there, so connect a new client';
  const restored = foreign.find((it) => it.restoredFrom === cluster);
  if (restored !== undefined) {
    const successor = `cluster ${restored.cluster} at ${restored.place}`;
    return `the client's cluster ${cluster} was restored or recovered as ${successor}; ${remedy}`;
  }
  const taken = foreign.filter(({ place }) => places.includes(place));
  if (2 * taken.length <= places.length) return undefined;
  const others = taken.map((it) => `cluster ${it.cluster} at ${it.place}`).join(' and ');
  return `the client's cluster ${cluster} was replaced by ${others}; ${remedy}`;
}

/** Chooses the demo's ports: the requested port, or else the default port or any free one. */
import { ConclaveError } from '../../../runtime/support/errors.js';

/** Returns the ports to try, in order. An explicitly requested port has no fallback. */
export function portsFrom(asked: number | undefined, usual: number): readonly number[] {
  return asked === undefined ? [usual, 0] : [asked];
}

export async function atFirstFree<T>(
  ports: readonly number[],
  listen: (port: number) => Promise<T>,
): Promise<T> {
  const [port = 0, ...others] = ports;
  try {
    return await listen(port);
  } catch (error) {
    const isTaken = error instanceof ConclaveError && error.code === 'LISTEN';
    if (isTaken && others.length > 0) return atFirstFree(others, listen);
    throw error;
  }
}

/** Counts the elections of a cluster that has no faults, but as much load as it can take. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Connection } from '../load/connection.js';
import { numberedKey } from '../load/generator.js';
import type { Deployment } from '../systems/deployments.js';

export const FULL_LOAD_CLIENTS = 256;
const KEYS = 100_000;
const VALUE = Buffer.alloc(256, 'x');
const RECONNECT_MS = 10;

export interface LoadOutcome {
  /** The number of terms that began during the load. */
  readonly elections: number;
  readonly writes: number;
}

/**
 * Each client writes to the first leader's server in a closed loop. Unlike in `LoadGenerator`, a
 * client goes on after a failed write, because an election can fail writes.
 */
export async function runFullLoad(
  deployment: Deployment,
  seconds: number,
  signal: AbortSignal,
): Promise<LoadOutcome> {
  const port = deployment.ports[await deployment.ready()] as number;
  const firstTerm = await deployment.term();
  const connections = new Set<Connection>();
  let sent = 0;
  let writes = 0;
  let isOver = false;
  const write = (connection: Connection): void => {
    connection.send(numberedKey(sent++ % KEYS), VALUE, (error) => {
      if (isOver) return;
      if (error === undefined) {
        writes++;
        return write(connection);
      }
      connections.delete(connection);
      connection.close();
      setTimeout(open, RECONNECT_MS);
    });
  };
  const open = (): void => {
    if (isOver) return;
    const connection = deployment.connect(port);
    connections.add(connection);
    write(connection);
  };
  try {
    for (let client = 0; client < FULL_LOAD_CLIENTS; client++) open();
    await sleep(1000 * seconds, undefined, { signal });
  } finally {
    isOver = true;
    for (const connection of connections) connection.close();
  }
  await deployment.ready();
  return { elections: (await deployment.term()) - firstTerm, writes };
}

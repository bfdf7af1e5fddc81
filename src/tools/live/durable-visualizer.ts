/** The option `visualize` of `startDurable`. */
import { usage } from '../../runtime/support/errors.js';
import { checkOptions } from '../../runtime/support/misspelt.js';
import type { DurableVisualizer } from '../../services/durable/api/start-durable.js';
import type { Inspector } from './durable-inspector.js';

const PORT_MAX = 65_535;

/** Resolves with undefined if the option is off. Rejects with `USAGE` or `LISTEN`. */
export async function openVisualizer(option: unknown): Promise<DurableVisualizer | undefined> {
  if (option === undefined || option === false) return undefined;
  const port = portOf(option);
  // The HTTP server and the charts are loaded on demand, so that importing the library stays fast.
  const { serveDurable } = await import('./durable-server.js');
  const { Inspector } = await import('./durable-inspector.js');
  let inspector: Inspector | undefined;
  const server = await serveDurable(port, async (query) => inspector?.answer(query));
  return {
    ...server,
    show: (durable) => {
      inspector = new Inspector(durable);
    },
  };
}

function portOf(option: unknown): number {
  if (option === true) return 0;
  if (typeof option !== 'object' || option === null) {
    throw usage(
      `visualize must be true or an object such as { port: 8080 }, not ${String(option)}`,
    );
  }
  const given = option as { readonly port?: number };
  checkOptions('visualize', given, { port: 0 });
  const { port = 0 } = given;
  if (Number.isInteger(port) && port >= 0 && port <= PORT_MAX) return port;
  throw usage(`visualize.port must be a whole number from 0 to ${PORT_MAX}, not ${String(port)}`);
}

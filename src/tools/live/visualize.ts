/** Serves the live visualizer for any actor system. */

import { usage } from '../../runtime/support/errors.js';
import { checkOptions } from '../../runtime/support/misspelt.js';
import type { ActorSystem } from '../../runtime/system/actor-system.js';
import type { Lives } from './system-faults.js';

/**
 * The options of `visualize`.
 *
 * @example
 * const options: VisualizeOptions = { port: 8080, allowFaults: true };
 */
export interface VisualizeOptions {
  /** The HTTP port, on 127.0.0.1 only. Default: a free port. */
  readonly port?: number;
  /** Lets the user kill and pause actors and cut links from the browser. Default: false. */
  readonly allowFaults?: boolean;
}

/**
 * A running visualizer. It keeps the process alive until it is closed.
 *
 * @example
 * const visualizer: Visualizer = await visualize(system);
 * await visualizer.close();
 */
export interface Visualizer {
  /** The URL to open. It contains a token that grants access to the state of every actor. */
  readonly address: string;
  /** Stops the visualizer. The system keeps running. */
  close(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

/**
 * Shows a running system in the browser: its actors, their messages and their statecharts. Rejects
 * with `LISTEN` if the port cannot be opened.
 *
 * @example
 * const visualizer = await visualize(system, { allowFaults: true });
 * console.log(`open ${visualizer.address}`);
 */
export async function visualize(
  system: ActorSystem,
  options: VisualizeOptions = {},
): Promise<Visualizer> {
  checkOptions('visualize', options, { port: 0, allowFaults: 0 });
  const { port = 0, allowFaults = false } = options;
  if (!Number.isInteger(port) || port < 0 || port > 65_535) {
    throw usage(`visualize: port is ${String(port)}; pass a whole number from 0 to 65535`);
  }
  // The HTTP server is loaded on demand, so that importing the library stays fast.
  const { assertPortFree, LivePage } = await import('./live-page.js');
  if (port !== 0) await assertPortFree(port, 'choose another port, or 0 for a free one');
  const page = await LivePage.listen({ port, allowFaults: allowFaults === true });
  page.show({ title: 'actor system', system, lives: livesOf(system) });
  const close = (): Promise<void> => page.close();
  return { address: page.address, close, [Symbol.asyncDispose]: close };
}

/** Lets the visualizer kill and restart every actor of the system. */
export function livesOf(system: ActorSystem): Lives {
  return {
    get nodes() {
      return system.actors;
    },
    kill: (name) => system.kill(name),
    restart: (name) => system.restart(name),
  };
}

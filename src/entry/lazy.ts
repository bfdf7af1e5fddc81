/**
 * The main entry point for Node.js. Each subsystem is loaded when its function is first called, so
 * that an application does not pay for the simulator or other parts that it does not use.
 *
 * `simulate` is synchronous, so it needs `require()` of an ES module. package.json selects
 * this file with the `module-sync` condition, which only runtimes with that feature match.
 */
import { createRequire } from 'node:module';
import type * as Conclave from '../index.js';

export * from './common.js';

export const startStore: typeof Conclave.startStore = async (options) =>
  (await import('../kv/start-store.js')).startStore(options);

export const startKvServer: typeof Conclave.startKvServer = async (options) =>
  (await import('../kv/start-kv-server.js')).startKvServer(options);

export const startReplicated: typeof Conclave.startReplicated = async (options) =>
  (await import('../kv/index.js')).startReplicated(options);

export const startServer: typeof Conclave.startServer = async (options) =>
  (await import('../redis/index.js')).startServer(options);

export const mapReduce: typeof Conclave.mapReduce = async (options) =>
  (await import('../mapreduce/job/job.js')).mapReduce(options);

export const simulate: typeof Conclave.simulate = (options) => {
  const simulator: Pick<typeof Conclave, 'simulate'> = createRequire(import.meta.url)(
    '../sim/simulate.js',
  );
  return simulator.simulate(options);
};

export const startDurable: typeof Conclave.startDurable = async (options) =>
  (await import('../durable/index.js')).startDurable(options);

/**
 * The main entry point for Node.js. Each subsystem is loaded when its function is first called, so
 * that an application does not pay for the simulator or other parts that it does not use.
 *
 * `simulate` is synchronous, so it needs `require()` of an ES module. package.json selects
 * this file with the `module-sync` condition, which only runtimes with that feature match.
 */
import '../runtime/host/refuse-bundling.js';
import { createRequire } from 'node:module';
import type * as Conclave from '../index.js';
import { copyEnvironment } from '../services/mapreduce/job-environment.js';

export * from './common.js';

/**
 * Returns a function that loads its implementation first. It copies plain options at once, because
 * the caller may change them for its next call while the module is loading.
 */
function lazily<Options, Result>(load: () => Promise<(options: Options) => Promise<Result>>) {
  return async (options?: Options): Promise<Result> => {
    const given = options?.constructor === Object ? { ...options } : options;
    return (await load())(given as Options);
  };
}

export const startStore: typeof Conclave.startStore = lazily(
  async () => (await import('../services/kv/start-store.js')).startStore,
);

export const connectStore: typeof Conclave.connectStore = lazily(
  async () => (await import('../services/kv/start-store.js')).connectStore,
);

export const startKvServer: typeof Conclave.startKvServer = lazily(
  async () => (await import('../services/kv/start-kv-server.js')).startKvServer,
);

export const startReplicated: typeof Conclave.startReplicated = lazily(
  async () => (await import('../services/kv/index.js')).startReplicated,
);

export const startServer: typeof Conclave.startServer = lazily(
  async () => (await import('../services/redis/index.js')).startServer,
);

export const startTelemetry: typeof Conclave.startTelemetry = lazily(
  async () => (await import('../store/telemetry/telemetry.js')).startTelemetry,
);

export const restore: typeof Conclave.restore = lazily(
  async () => (await import('../store/backup/restore.js')).restore,
);

export const verifyBackup: typeof Conclave.verifyBackup = lazily(
  async () => (await import('../store/backup/restore.js')).verifyBackup,
);

export const recover: typeof Conclave.recover = lazily(
  async () => (await import('../services/recovery/recover.js')).recover,
);

/** Copies the environment at once too, for the same reason as the options. */
export const mapReduce: typeof Conclave.mapReduce = async (options) => {
  const environment = copyEnvironment(options);
  const run = lazily(async () => {
    const { mapReduceWith } = await import('../services/mapreduce/job/job.js');
    return mapReduceWith.bind(undefined, environment);
  });
  return await run(options);
};

export const simulate: typeof Conclave.simulate = (options) => {
  const simulator: Pick<typeof Conclave, 'simulate'> = createRequire(import.meta.url)(
    '../tools/sim-api/simulate.js',
  );
  return simulator.simulate(options);
};

/** The cast restores the type parameter, which `lazily` cannot pass on. */
export const startDurable = lazily(
  async () => (await import('./durable.js')).startDurable,
) as typeof Conclave.startDurable;

export const connectDurable = lazily(
  async () => (await import('./durable.js')).connectDurable,
) as typeof Conclave.connectDurable;

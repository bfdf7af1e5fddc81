/** One process of the crash test. Its parent calls `METHODS` through the IPC channel. */
import type { AnyEventObject } from 'xstate';
import { type DurableOptions, type Machines, startDurable } from '../../../src/entry/durable.js';
import { account, order } from './shop-machines.js';

process.on('disconnect', () => process.exit());

const machines: Machines = { order, account };
const started = startDurable({
  ...(JSON.parse(process.argv[2] as string) as Omit<DurableOptions, 'machines'>),
  machines,
  onError: ({ code, message }) => process.send?.({ problem: `${code}: ${message}` }),
});

const METHODS = {
  ready: async () => void (await started),
  create: async (machine: string, id: string, input: unknown) => {
    await (await started).create(machine, id, { input });
  },
  send: async (machine: string, id: string, event: AnyEventObject, idempotencyKey: string) => {
    await (await started).get(machine, id).send(event, { idempotencyKey });
  },
  count: async (machine: string) => (await started).count(machine),
  /** Unlike `getSnapshot`, `list` runs no overdue work, so it cannot hide a lost timer. */
  contexts: async (machine: string) => {
    const contexts: [id: string, context: unknown][] = [];
    for await (const { id, snapshot } of (await started).list(machine)) {
      contexts.push([id, snapshot.context]);
    }
    return contexts;
  },
  leader: async (gid: number) => (await started).store.leader(gid),
  shardsOf: async (gid: number) => {
    const { groups } = await (await started).store.admin().status();
    return groups.find((group) => group.gid === gid)?.shards ?? [];
  },
  move: async (shards: readonly number[], gid: number) => {
    await (await started).store.admin().move(shards, gid);
  },
};

export type Methods = typeof METHODS;

process.on('message', ([id, method, args]: [number, keyof Methods, unknown[]]) => {
  (METHODS[method] as (...args: unknown[]) => Promise<unknown>)(...args).then(
    (value) => process.send?.({ id, value }),
    ({ code, message }) => process.send?.({ id, error: `${method}: ${code}: ${message}` }),
  );
});

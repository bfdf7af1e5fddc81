/**
 * Records the durable data of a store that several processes share. A store with only one process
 * has no backlogs, and needs no operator for a rollback.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createMachine, fromPromise } from 'xstate';
import { connectDurable, startDurable } from '../../src/entry/durable.js';
import {
  order,
  PLACES,
  reminder,
  video,
  videoIdsOf,
} from '../runtime/storage/released-contents.js';
import { freePorts } from '../store/bootstrap/fleet.js';
import { conclave } from '../tools/cli/child.js';
import { until } from '../until.js';

/** Outlasts the recording. */
const BACKOFF_MS = 3_600_000;

/** No worker has the machine, so every job waits. */
async function fillBacklog(servers: string[], place: string): Promise<void> {
  await using caller = await connectDurable({ servers, machines: { video }, worker: false });
  const ids = videoIdsOf(place);
  for (const id of ids) await caller.create('video', id, { input: id });
  // After these commits, only the stored places have the order of the jobs.
  for (const id of ids.toReversed()) await caller.get('video', id).send({ type: 'note' });
}

/** Leaves a roll call, a deploy that is rolled back, and a delayed event that is set aside. */
async function rollBackDeploy(servers: string[], machine: string): Promise<void> {
  let isSetAside = false;
  await using _worker = await connectDurable({
    servers,
    machines: { [machine]: createMachine({}) },
    onError: ({ message }) => {
      isSetAside ||= message.includes('set aside');
    },
  });
  const caller = await connectDurable({
    servers,
    machines: { [machine]: reminder },
    worker: false,
  });
  await caller.get(machine, '1').send({ type: 'plan' }, { create: true });
  await caller.close();
  const words = ['instances', 'deploys', machine, '--rollback', '--servers', String(servers)];
  const { code, stderr } = await conclave(words);
  assert.equal(code, 0, stderr);
  await until(() => isSetAside);
}

/** Leaves the lock of a `create`, with its holder and its idempotency key. */
async function crashInCreate(servers: string[], id: string): Promise<void> {
  const urlOf = (path: string) => JSON.stringify(new URL(path, import.meta.url));
  const program = `
    import { connectDurable } from ${urlOf('../../src/entry/durable.js')};
    import { signupWith } from ${urlOf('../runtime/storage/released-contents.js')};
    const machines = { signup: signupWith(() => process.kill(process.pid, 'SIGKILL')) };
    const servers = ${JSON.stringify(servers)};
    const caller = await connectDurable({ servers, machines, worker: false, repeatActions: false });
    await caller.create('signup', '${id}', { idempotencyKey: 'once' });`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', program], {
    stdio: 'inherit',
  });
  assert.deepEqual(await once(child, 'exit'), [null, 'SIGKILL']);
}

export async function recordSharedDurable(): Promise<void> {
  const [peerPort = 0] = await freePorts(1);
  const servers = [`127.0.0.1:${peerPort}`];
  const charge = fromPromise<string>(() => Promise.reject(new Error('unavailable')));
  await using server = await startDurable({
    machines: { order: order.provide({ actors: { charge } }) },
    retries: { charge: { backoff: () => BACKOFF_MS } },
    dataDir: 'shared-data',
    groups: 1,
    join: servers,
    peerPort,
  });
  for (const place of PLACES) {
    await crashInCreate(servers, place);
    await fillBacklog(servers, place);
    await rollBackDeploy(servers, `reminder-${place}`);
    const ref = await server.create('order', place, { input: new Date(0) });
    await ref.send({ type: 'pay' });
    await until(async () => (await ref.promiseRetries()).length === 1);
    if (place === 'snapshot') await server.store.admin().snapshot(1);
  }
  await server.backup('shared.backup');
}

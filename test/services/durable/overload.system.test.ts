/** A host makes progress while the store is slow, and after that has cost it its lease. */
import { test } from 'tap';
import { createMachine, fromCallback, sendTo } from 'xstate';
import { TRACKED_COMMIT } from '../../../actors/durable/protocol.js';
import { TestCluster, type TestProcess } from './test-cluster.js';

function counted() {
  const jobs = { running: 0 };
  const src = fromCallback(() => {
    jobs.running++;
    return () => void jobs.running--;
  });
  return { jobs, machine: createMachine({ invoke: { src } }) };
}

/** Makes the store serve the requests of this process in order, 200 per second. */
function throttle({ backend }: TestProcess): void {
  const { ports } = backend.host;
  const { request } = ports;
  const queue: Parameters<typeof request>[] = [];
  ports.request = (...parts) => void queue.push(parts);
  ports.loop.every(100, () => {
    for (const parts of queue.splice(0, 20)) request(...parts);
  });
}

test('a host recovers from a pause although reading its instances outlasts a lease', async (t) => {
  const [cluster, { jobs, machine }] = [new TestCluster(), counted()];
  const process = cluster.start(machine);
  await Promise.all(Array.from({ length: 1_500 }, (_, at) => process.create(`${at}`)));
  cluster.stall(6_000);
  throttle(process);
  await cluster.advance(100);
  t.equal(jobs.running, 0);
  await cluster.advance(40_000);
  t.same([jobs.running, cluster.errors], [1_500, []]);
});

test('a probation in which a job never started does not delay it after later crashes', async (t) => {
  const [cluster, { jobs, machine }] = [new TestCluster(), counted()];
  let process = cluster.start(machine);
  await process.create('healthy');
  await process.close();
  process = cluster.start(machine);
  // This host claims the job, but its lease expires during each of its commits.
  const { host } = process.backend;
  const { request, loop } = host.ports;
  host.ports.request = (shard, kind, bytes, done) => {
    if (bytes[0] !== TRACKED_COMMIT.code) return request(shard, kind, bytes, done);
    request(shard, kind, bytes, (it) => loop.after(8_000, () => done(it)));
    process.disconnect();
    loop.after(8_000, process.reconnect);
    // The job then stays unclaimed, as it does behind a long backlog.
    host.pool.drain(() => {});
  };
  // Another host must end the expired lease.
  cluster.start(machine, { machines: { other: machine } });
  await cluster.advance(100_000);
  t.equal(jobs.running, 0);
  for (let crashes = 1; crashes <= 3; crashes++) {
    process.kill();
    process = cluster.start(machine);
    await cluster.advance(20_000);
    t.equal(jobs.running, crashes);
  }
});

test('a timer that restarts a callback faster than the store commits starves no call', async (t) => {
  const cluster = new TestCluster();
  const polling = {
    invoke: { id: 'poll', src: fromCallback(() => {}) },
    entry: sendTo('poll', { type: 'go' }),
    after: { 1: { target: 'polling', reenter: true } },
    on: { stop: 'stopped' },
  };
  const states = { polling, stopped: {} };
  const process = cluster.start(createMachine({ initial: 'polling', states } as never));
  const ref = await process.create('busy');
  throttle(process);
  await cluster.advance(1_000);
  const sent = ref.send({ type: 'stop' });
  t.match(await Promise.race([sent, cluster.advance(5_000)]), { value: 'stopped' });
});

/** How a submitted job treats the answers of `kubectl`. The extended suite uses the real one. */
import { join } from 'node:path';
import { type Test, test } from 'tap';
import { ConclaveError } from '../../../src/runtime/support/errors.js';
import { performance } from '../../../src/runtime/support/timers.js';
import { podOptionsOf } from '../../../src/services/mapreduce/external/kubernetes.js';
import { KubernetesScheduler } from '../../../src/services/mapreduce/external/kubernetes-job.js';
import { planElsewhere } from '../../../src/services/mapreduce/external/plan-elsewhere.js';
import {
  AccessDeniedError,
  runScheduledJob,
} from '../../../src/services/mapreduce/external/scheduled-job.js';
import { runSchedulerCommand } from '../../../src/services/mapreduce/external/scheduler-command.js';
import { scratchDirectory, writeInputs } from './engine.js';

const FORBIDDEN = new ConclaveError('REFUSED', 'Error from server (Forbidden): no role');
const list = (...items: object[]): string => JSON.stringify({ items });

/** A call gets the answer of the last key that it contains. */
async function submitted(t: Test, changes: Readonly<Record<string, string | Error>> = {}) {
  const directory = scratchDirectory(t);
  const warnings: string[] = [];
  const calls: string[] = [];
  const request = {
    app: 'wc',
    inputs: [writeInputs(directory, ['a'])],
    out: join(directory, 'out'),
    variables: { TOKEN: 'first' },
    onEvent: ({ message }: { message: string }) => void warnings.push(message),
  };
  const job = await planElsewhere(request, true);
  job.arrays = { map: 'shop/test', reduce: 'shop/test' };
  const answers = { get: list(), 'get jobs': list({ metadata: {}, status: {} }), ...changes };
  const options = { ...request, onOptions: [], resume: true, signal: new AbortController().signal };
  const pods = podOptionsOf(['claim=shared', 'mount=/']);
  const scheduler = new KubernetesScheduler(job, pods, options, async (args) => {
    const call = args.join(' ');
    calls.push(call);
    const answer = Object.entries<string | Error>(answers).findLast(([key]) =>
      call.includes(key),
    )?.[1];
    if (answer instanceof Error) throw answer;
    return answer ?? '';
  });
  return { job, options, scheduler, calls, warnings };
}

function podWithSidecar(exitCode: number): Record<string, string> {
  const metadata = { name: 'p', annotations: { 'batch.kubernetes.io/job-completion-index': '0' } };
  const containerStatuses = [
    { name: 'istio-proxy', state: { running: {} } },
    { name: 'map', state: { terminated: { exitCode } } },
  ];
  return {
    'get pods': list({ metadata, spec: {}, status: { phase: 'Running', containerStatuses } }),
    'logs p --container=map': 'error: node a: the database is down',
  };
}

test('kubernetes: cancelling turns off the prompt, and works with an old kubectl', async (t) => {
  const { scheduler, calls } = await submitted(t, { '--interactive': new Error('unknown flag') });
  await scheduler.cancel();
  t.match(calls, [/^delete jobs .*--cascade=background --interactive=false/, /^delete jobs/]);
});

test('kubernetes: a sidecar hides neither a failed task nor a pod that never ends', async (t) => {
  const failed = await submitted(t, podWithSidecar(1));
  await t.rejects(failed.scheduler.poll('map'), { message: 'node a: the database is down' });
  const killed = await submitted(t, podWithSidecar(137));
  const done = await submitted(t, podWithSidecar(0));
  for (const { scheduler } of [killed, done]) await scheduler.poll('map');
  t.same(done.warnings, [], 'the pod may be shutting down');
  const laterMs = performance.now() + 61_000;
  t.capture(performance, 'now', () => laterMs);
  await t.rejects(killed.scheduler.poll('map'), { message: /137; the sidecar istio-proxy keeps/ });
  await done.scheduler.poll('map');
  t.match(done.warnings, [/the sidecar istio-proxy keeps the pod p running after its task/]);
});

test('kubernetes: denied access ends the wait, unlike an outage or hidden events', async (t) => {
  const denied = await submitted(t, { 'get jobs': FORBIDDEN });
  await denied.scheduler.poll('map');
  await t.rejects(denied.scheduler.poll('map'), { code: 'REFUSED', message: /no role.*reattach/ });
  const outage = new ConclaveError('REFUSED', 'connection refused');
  for (const answers of [{ 'get jobs': outage }, { 'get events': FORBIDDEN }]) {
    const { scheduler, warnings } = await submitted(t, answers);
    for (let polls = 0; polls < 3; polls++) await scheduler.poll('map');
    t.equal(warnings.length, 1);
  }
});

test('kubernetes: a job reattaches and resumes only with the same variables', async (t) => {
  const { job, options, scheduler, warnings } = await submitted(t);
  scheduler.submit = () => Promise.reject(new AccessDeniedError(FORBIDDEN));
  const run = (value: string) =>
    runScheduledJob({ ...options, variables: { TOKEN: value } }, () => scheduler);
  await t.rejects(run('second'), { message: /has an unfinished cluster job/ });
  await t.rejects(run('first'), { code: 'REFUSED' });
  t.notOk(job.isOver, 'denied access keeps the job');
  job.fail();
  await t.rejects(run('second'), { message: /: --env TOKEN has changed; remove --resume/ });
  await t.rejects(run('first'), { code: 'REFUSED' });
  t.match(warnings, ['cannot reattach: --env TOKEN has changed', /^reattaching/, /^resuming/]);
});

test('kubernetes: a command that hangs is killed after its timeout', async (t) => {
  const args = ['-e', 'setInterval(() => {}, 1000)'];
  const call = runSchedulerCommand('Kubernetes', process.execPath, args, {
    stdin: '',
    timeoutMs: 10,
  });
  await t.rejects(call, {
    code: 'REFUSED',
    message: /^Kubernetes did not answer .* within 0.01 s/,
  });
});

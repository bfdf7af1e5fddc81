import { truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { t as file, test } from 'tap';
import { manifestOf, podOptionsOf } from '../../src/services/mapreduce/external/kubernetes.js';
import { runOnKubernetes } from '../../src/services/mapreduce/external/kubernetes-job.js';
import { planElsewhere } from '../../src/services/mapreduce/external/plan-elsewhere.js';
import { install, ROOT } from '../libraries/install.js';
import { conclave, NODE } from '../tools/cli/child.js';
import { BOOKS, outputOf, workshop } from '../tools/cli/workshop.js';

file.setTimeout(0);

const ON_OPTIONS = ['claim=shared', 'mount=/'];

/** The fields of a job in the manifest that the test reads. */
interface Job {
  readonly spec: {
    readonly completions: number;
    readonly template: {
      readonly spec: { readonly containers: readonly { readonly command: readonly string[] }[] };
    };
  };
}

/** The schema of Kubernetes: `validate` throws. */
interface Schema {
  readonly Job: new (data: object) => { validate(): void };
}

test('mapreduce --on kubernetes: the manifests match the schema, and their commands run the job', async (t) => {
  const folder = join(ROOT, 'dist/kubernetes');
  await install(join(ROOT, 'test/kubernetes'), folder);
  const entry = join(folder, 'node_modules/kubernetes-models/batch/v1/index.js');
  const { Job } = (await import(pathToFileURL(entry).href)) as Schema;
  const cwd = workshop(t, BOOKS);
  const plan = ['mapreduce', 'wc', 'in', '--reduces', '2', '--on', 'kubernetes'];
  t.match(await conclave(plan, { cwd }), { code: 2, stderr: /--on-option claim=/ });
  const elsewhere = ['--on-option', 'claim=shared', '--on-option', 'mount=/elsewhere'];
  const unseen = await conclave([...plan, ...elsewhere], { cwd });
  t.match(unseen, { code: 2, stdout: '', stderr: /pods cannot read .* outside \/elsewhere/ });
  const volume = ['--on-option', 'claim=shared', '--on-option', 'mount=/'];
  const withoutKubectl = { cwd, env: { PATH: cwd } };
  for (const [flags, stderr] of [
    [[...volume, '--submit'], /kubectl was not found/],
    [[...volume, '--resume'], /--resume needs/],
  ] as const) {
    t.match(await conclave([...plan, ...flags], withoutKubectl), { code: 2, stderr });
  }
  const onThreads = await conclave([...plan.with(-1, 'threads'), '--submit'], withoutKubectl);
  t.match(onThreads, { code: 2, stderr: /--submit needs --on kubernetes/ });
  const planned = await conclave([...plan, ...volume], { cwd });
  t.match(planned, { code: 0, stderr: /kubectl patch job conclave-[\w-]+-reduce / });
  const { items } = JSON.parse(planned.stdout) as { readonly items: readonly Job[] };
  t.equal(items.length, 2);
  for (const item of items) {
    new Job(item).validate();
    // With a failure policy, Kubernetes waits forever for a pod on a lost node to terminate.
    t.notOk('podFailurePolicy' in item.spec);
    t.match(item.spec, { podReplacementPolicy: 'TerminatingOrFailed', backoffLimitPerIndex: 6 });
    t.notOk('backoffLimit' in item.spec, 'one lost node cannot exhaust a limit of the whole job');
    const wrong = { ...item, spec: { ...item.spec, completions: 'two' } };
    t.throws(() => new Job(wrong).validate(), 'the schema looks at it');
    const [node, entryPoint, ...words] = item.spec.template.spec.containers[0]?.command ?? [];
    t.equal(node, 'node');
    for (let index = 0; index < item.spec.completions; index++) {
      const env = { JOB_COMPLETION_INDEX: String(index) };
      const ended = await conclave(words, { cwd, env, runtime: NODE, entry: entryPoint ?? '' });
      t.match(ended, { code: 0, stderr: '' });
    }
  }
  t.same(outputOf(join(cwd, 'mr-out')), ['and 1', 'cat 1', 'dog 1', 'end 1', 'the 3']);
});

test('mapreduce --on kubernetes: a map pod has memory for a file that is not split', async (t) => {
  const cwd = workshop(t, { 'app.mjs': 'export function map() {} export function reduce() {}' });
  const input = join(cwd, 'large.txt');
  writeFileSync(input, 'word\n'.repeat(100_000));
  truncateSync(input, 400 * 2 ** 20);
  const limitsOf = async (app: string) => {
    const job = await planElsewhere({ app, inputs: [input], out: join(cwd, 'out') }, false);
    const manifest = JSON.stringify(manifestOf(job, podOptionsOf(ON_OPTIONS)));
    job.remove();
    return manifest.match(/(?<="limits":[^}]*"memory":")\w+/g);
  };
  t.same(await limitsOf(join(cwd, 'app.mjs')), ['2688Mi', '1088Mi']);
  t.same(await limitsOf('wc'), ['1088Mi', '1088Mi']);
});

test('mapreduce --submit: reattaching without kubectl leaves the running job', async (t) => {
  const cwd = workshop(t, BOOKS);
  const options = {
    app: 'wc',
    inputs: [join(cwd, 'in')],
    out: join(cwd, 'out'),
    on: 'kubernetes' as const,
  };
  const job = await planElsewhere(options, true);
  job.arrays = { map: 'shop/test', reduce: 'shop/test' };
  const { PATH } = process.env;
  process.env['PATH'] = cwd;
  t.teardown(() => void Object.assign(process.env, { PATH }));
  const { signal } = new AbortController();
  await t.rejects(runOnKubernetes({ ...options, onOptions: ON_OPTIONS, resume: false, signal }), {
    message: /kubectl was not found/,
  });
  t.notOk(job.isOver);
});

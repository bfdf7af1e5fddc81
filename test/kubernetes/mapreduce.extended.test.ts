/**
 * Runs MapReduce jobs on Kubernetes as an ordinary user. The user has only the documented
 * permissions, and can reach the job's folder only through a supplementary group.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import {
  BOOKS,
  FREQUENT_ENV,
  FREQUENT_OUTPUT,
  FREQUENT_WORDS,
  outputOf,
  STREAMED_COUNTERS,
  STREAMED_WORDS,
} from '../tools/cli/workshop.js';
import { until } from '../until.js';
import { type RunningScript, skip, TestCluster } from './cluster/cluster.js';
import { buildNodeImage, imageFolder } from './cluster/image.js';

file.setTimeout(0);

const USER = 1234;
const TEAM = 4321;

/** Counts words. The file `hold` blocks the map of `b.txt`, and `fail` makes reduces throw. */
const APP = `import { appendFileSync, existsSync } from 'node:fs';
export function map(file, text, emit) {
  appendFileSync('mapped', file + '\\n');
  while (file.endsWith('b.txt') && existsSync('hold')) {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50);
  }
  for (const word of text.match(/\\w+/g)) emit(word, 1);
}
export function reduce(word, counts) {
  if (existsSync('fail')) throw new Error('the database is down');
  return String(counts.length);
}`;

const CLAIM = JSON.stringify({
  apiVersion: 'v1',
  kind: 'PersistentVolumeClaim',
  metadata: { name: 'shared' },
  spec: { accessModes: ['ReadWriteMany'], resources: { requests: { storage: '1Gi' } } },
});

/** With these preferences, `kubectl delete` asks first, and leaves the pods of a Job running. */
const KUBERC = JSON.stringify({
  apiVersion: 'kubectl.config.k8s.io/v1beta1',
  kind: 'Preference',
  defaults: [
    {
      command: 'delete',
      options: [
        { name: 'interactive', default: 'true' },
        { name: 'cascade', default: 'orphan' },
      ],
    },
  ],
});

const CREATE_USER = `kubectl create serviceaccount user
  kubectl create role jobs --verb create,list,get,patch,delete --resource jobs
  kubectl create role pods --verb get,list --resource pods,pods/log,events
  for role in jobs pods; do kubectl create rolebinding $role --role $role --serviceaccount shop:user
  done
  mkdir home; kubectl config view --flatten > home/kubeconfig
  kubectl --kubeconfig home/kubeconfig config set users.admin.token "$(kubectl create token user)"
  mkdir home/.kube; echo '${KUBERC}' > home/.kube/kuberc
  chown -R ${USER} home`;

let cluster: TestCluster;
let volume: string;
if (!skip) {
  cluster = await TestCluster.start(file, { nodeTimeout: '10s' });
  buildNodeImage(imageFolder(cluster.folder, `node:${process.versions.node.split('.')[0]}`));
  await cluster.run(`kubectl create --filename - <<< '${CLAIM}'\n${CREATE_USER}
    kubectl wait pvc/shared --for jsonpath={.status.phase}=Bound --timeout 2m`);
  volume = join(cluster.folder, 'volumes', await cluster.field('pvc/shared', '.metadata.uid'));
  await cluster.run(`cp -al ${cluster.image}/usr/local/lib/node_modules/conclave ${volume}`);
}

/** Creates the folder of a job with two maps and two reduces. */
function createJob(name: string, marker?: 'hold' | 'fail') {
  const path = (below = '') => join(volume, name, below);
  mkdirSync(path('in'), { recursive: true });
  const files = { ...BOOKS, 'app.mjs': APP, ...(marker && { [marker]: '' }) };
  for (const [below, text] of Object.entries(files)) writeFileSync(path(below), text);
  const mapped = () => (existsSync(path('mapped')) ? readFileSync(path('mapped'), 'utf8') : '');
  const script = `export HOME=$PWD/home KUBECONFIG=$PWD/home/kubeconfig
    cd ${path()}; chgrp ${TEAM} .; chmod 770 .
    exec setpriv --reuid ${USER} --regid ${USER} --groups ${TEAM} \\
      node ../conclave/dist/src/cli/main.js mapreduce ./app.mjs in --reduces 2 \\
      --max-attempts 1 --task-timeout 600000 --on kubernetes \\
      --on-option claim=shared --on-option mount=${volume}`;
  return {
    path,
    mapped,
    script,
    start: (flags: string): RunningScript => cluster.spawn(`${script} ${flags}`),
    /** Waits until the second map is running, and returns a field of its pod. */
    async heldPod(field = '.metadata.uid'): Promise<string> {
      await until(async () => mapped().includes('b.txt'));
      const pods = 'pods --selector batch.kubernetes.io/job-completion-index=1';
      const filter = `?(@.spec.containers[0].workingDir=="${path()}")`;
      return await cluster.field(pods, `.items[${filter}]${field}`);
    },
    checkOutput(t: Test): void {
      t.same(outputOf(path('mr-out')), ['and 1', 'cat 1', 'dog 1', 'end 1', 'the 3']);
      t.same(readdirSync(path('mr-out')), ['mr-out-0', 'mr-out-1']);
    },
  };
}

async function checkNoJobs(t: Test): Promise<void> {
  t.equal(await cluster.run('kubectl get jobs --all-namespaces --output name'), '');
}

test('--submit shows progress and finishes, under a quota of one pod', { skip }, async (t) => {
  const job = createJob('plain');
  await cluster.run('kubectl create quota one --hard pods=1');
  const terminal = await cluster.run(`script -qec '${job.script} --submit --no-color' /dev/null`);
  await cluster.run('kubectl delete quota one');
  t.match(terminal, /map .*0\/2.*reduce .*0\/2.*5 lines in 2 files/s);
  job.checkOutput(t);
  await checkNoJobs(t);
  t.match(await job.start('--submit').ended, { stderr: /--force/ }, 'a rerun keeps the output');
});

test('--submit reports a failed task, and --resume keeps the maps', { skip }, async (t) => {
  const job = createJob('failing', 'fail');
  const stderr = /error: node node-.*the database is down.*--resume continues with 2 of 2 maps/;
  t.match(await job.start('--submit').ended, { code: 1, stderr });
  await checkNoJobs(t);
  rmSync(job.path('fail'));
  rmSync(job.path('mapped'));
  t.match(await job.start('--submit --resume').ended, { code: 0 });
  t.equal(job.mapped(), '');
  job.checkOutput(t);
});

test('streams, iterators and counters work in pods, across --resume', { skip }, async (t) => {
  const job = createJob('streams', 'fail');
  writeFileSync(job.path('app.mjs'), STREAMED_WORDS);
  t.match(await job.start('--submit').ended, { code: 1, stderr: /2 of 2 maps done/ });
  rmSync(job.path('fail'));
  const { stdout } = await job.start('--submit --resume --json').ended;
  t.same(Object.entries(JSON.parse(stdout).counters), STREAMED_COUNTERS);
  job.checkOutput(t);
});

test('pods get the time zone and --env, and reduce can drop keys', { skip }, async (t) => {
  const job = createJob('environment');
  writeFileSync(job.path('app.mjs'), FREQUENT_WORDS);
  const variables = `export TZ=${FREQUENT_ENV.TZ} MIN_COUNT=${FREQUENT_ENV.MIN_COUNT}`;
  const ended = await cluster.spawn(`${variables}\n${job.script} --submit --env MIN_COUNT`).ended;
  t.match(ended, { code: 0, stderr: /pods get your time zone and MIN_COUNT, but not the rest/ });
  t.same(outputOf(job.path('mr-out')), FREQUENT_OUTPUT);
});

test('--submit reports a failed task next to a running sidecar', { skip }, async (t) => {
  const job = createJob('sidecar', 'hold');
  writeFileSync(job.path('fail'), '');
  const command = job.start('--submit');
  const name = (await job.heldPod('.metadata.labels.job-name')).replace(/map$/, 'reduce');
  // Add the sidecar to the suspended reduce Job, in place of an admission webhook.
  const { apiVersion, kind, spec } = JSON.parse(
    await cluster.run(`kubectl get job ${name} -o json`),
  );
  spec.template.spec.containers.push({ ...spec.template.spec.containers[0], name: 'istio-proxy' });
  spec.template.metadata = {};
  spec.selector = undefined;
  const manifest = JSON.stringify({ apiVersion, kind, metadata: { name }, spec });
  await cluster.run(`kubectl replace --force --filename - <<< '${manifest}'`);
  rmSync(job.path('hold'));
  t.match(await command.ended, { code: 1, stderr: /error: node node-.*the database is down/ });
  await checkNoJobs(t);
});

test('--submit ends when access is denied, and reattaches later', { skip }, async (t) => {
  const job = createJob('denied', 'hold');
  const command = job.start('--submit');
  await job.heldPod();
  await cluster.run('kubectl delete rolebinding jobs');
  t.match(await command.ended, {
    code: 1,
    stderr: /error: .*cannot list resource "jobs".*reattach/,
  });
  await cluster.run(`kubectl create rolebinding jobs --role jobs --serviceaccount shop:user
    cp home/kubeconfig valid; sed -i 's/token: .*/token: expired/' home/kubeconfig`);
  t.match(await job.start('--submit').ended, { code: 1, stderr: /error: .*logged in.*reattach/ });
  await cluster.run('cp valid home/kubeconfig');
  rmSync(job.path('hold'));
  t.match(await job.start('--submit').ended, { code: 0, stderr: /reattaching/ });
  job.checkOutput(t);
  await checkNoJobs(t);
});

test('--submit names the option for a pod that runs out of memory', { skip }, async (t) => {
  const job = createJob('oom', 'hold');
  const command = job.start('--submit --on-option memory=300Mi');
  t.equal(await job.heldPod('.spec.containers[0].resources.limits.memory'), '300Mi');
  await cluster.setFault(`pod-oom ${await job.heldPod()}`);
  t.match(await command.ended, { code: 1, stderr: /map task 1 .* OOMKilled; raise --on-option/ });
});

for (const [change, stderr] of [
  ['delete $job', /-map was deleted/],
  [`patch $job -p '{"spec":{"activeDeadlineSeconds":1}}'`, /-map has failed: .*deadline/],
] as const) {
  test(`--submit fails after kubectl ${change}`, { skip }, async (t) => {
    const job = createJob(change.replace(/ .*/, ''), 'hold');
    const command = job.start('--submit');
    const name = await job.heldPod('.metadata.labels.job-name');
    await cluster.run(`job=job/${name}; kubectl ${change}`);
    t.match(await command.ended, { code: 1, stderr });
    await checkNoJobs(t);
  });
}

test('Ctrl-C stops the pods, and removes the files', { skip }, async (t) => {
  const job = createJob('interrupted', 'hold');
  const command = job.start('--submit');
  const pod = await job.heldPod('.metadata.name');
  command.kill('SIGINT');
  t.match(await command.ended, { code: 130 });
  await checkNoJobs(t);
  await cluster.run(`kubectl wait pod/${pod} --for delete --timeout 2m`);
  t.notOk(existsSync(job.path('mr-out')));
});

test('--submit explains why no pod starts', { skip }, async (t) => {
  const job = createJob('stuck');
  for (const [option, stderr] of [
    ['cpu=100', /waiting for Kubernetes: .*exceeded quota/],
    ['claim=typo', /waiting for Kubernetes: .*"typo" not found/],
  ] as const) {
    const command = job.start(`--submit --on-option ${option}`);
    await command.printed(stderr);
    command.kill('SIGINT');
    t.match(await command.ended, { code: 130, stderr });
  }
  const invalid = await job.start('--submit --on-option memory=much').ended;
  t.match(invalid, { code: 1, stderr: /Kubernetes refused: .*quantities/ });
  t.notOk(existsSync(job.path('mr-out')));
});

test('the same command reattaches, even from another context', { skip }, async (t) => {
  const job = createJob('detached', 'hold');
  const first = job.start('--submit');
  await job.heldPod();
  first.kill('SIGKILL');
  await first.ended;
  rmSync(job.path('hold'));
  const config = 'kubectl --kubeconfig home/kubeconfig config';
  await cluster.run(`${config} set-credentials other --token invalid
    ${config} set-context other --cluster test --user other; ${config} use-context other`);
  t.match(await job.start('--submit').ended, { code: 0, stderr: /reattaching/ });
  await cluster.run(`${config} use-context test`);
  job.checkOutput(t);
  await checkNoJobs(t);
});

test('--submit and the printed commands both finish while a node is lost', { skip }, async (t) => {
  await cluster.run('kubectl cordon node-b node-c');
  const submitted = createJob('submitted', 'hold');
  const manual = createJob('manual', 'hold');
  const command = submitted.start('--submit');
  const { stderr } = await manual.start('> job.json').ended;
  t.match(await manual.start('--submit').ended, { stderr: /has an unfinished cluster job/ });
  const names = await cluster.run(`kubectl apply --filename ${manual.path('job.json')} -o name`);
  const [maps = '', reduces] = names.split('\n');
  for (const job of [submitted, manual]) await job.heldPod();
  await cluster.setFault('node-lost node-a');
  for (const job of [submitted, manual]) rmSync(job.path('hold'));
  await cluster.run(`kubectl uncordon node-b node-c\n${stderr.slice(stderr.indexOf('kubectl'))}
    kubectl wait ${reduces} --for condition=Complete --timeout 2m`);
  t.notMatch(await cluster.field(maps, '.status.conditions[*].type'), 'Complete');
  t.match(await command.ended, { code: 0 });
  for (const job of [submitted, manual]) job.checkOutput(t);
});

/**
 * Runs the manual's Kubernetes procedures with the files in `examples/deploy`. The tests share one
 * StatefulSet, and each starts from the state that the previous test left.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import { startStore } from '../../src/entry/lazy.js';
import { packageVersion } from '../../src/runtime/platform/package-version.js';
import { blocksUnder } from '../docs/procedures.js';
import { IMAGE, skip, TestCluster } from './cluster/cluster.js';
import { DEPLOY } from './cluster/image.js';

file.setTimeout(0);

const [, INSTALL = ''] = blocksUnder('Kubernetes', 'sh');
const [UPDATE = ''] = blocksUnder('Rolling update on Kubernetes', 'sh');
const [BACKUP = '', RESTORE = ''] = blocksUnder('Restoring on Kubernetes', 'sh');
const MANIFEST = readFileSync(join(DEPLOY, 'kubernetes.yaml'), 'utf8');
const PODS = [0, 1, 2];

let cluster: TestCluster;
// The long timeout keeps the pod of a lost node Ready.
if (!skip) cluster = await TestCluster.start(file, { nodeTimeout: '1h' });

/** Writes the manifest. A new revision makes all pods outdated. */
function writeManifest(revision: number, text = MANIFEST): void {
  const labels = `{ labels: { app: conclave, revision: r${revision} } }`;
  const revised = text.replace('{ labels: { app: conclave } }', labels);
  writeFileSync(join(cluster.folder, 'kubernetes.yaml'), revised);
}

function untilHealthy(count: number): Promise<string> {
  const condition = `jsonpath={.status.currentHealthy}=${count}`;
  return cluster.run(`kubectl wait pdb/conclave --for ${condition} --timeout 2m`);
}

function uidOf(pod: number): Promise<string> {
  return cluster.field(`pod/conclave-${pod}`, '.metadata.uid');
}

async function redis(pod: number, command: string): Promise<string> {
  const host = await cluster.field(`pod/conclave-${pod}`, '.status.podIP');
  return cluster.run(
    `redis-cli -h ${host} -p 6380 -a secret --tls --cacert certs/ca.crt ${command}`,
  );
}

/** Runs the update, and checks which pods it evicts. With `stalls`, it must give up. */
async function checkUpdate(t: Test, evicted: readonly number[], { stalls = false } = {}) {
  const stops = join(cluster.folder, 'stops');
  writeFileSync(stops, '');
  const limits = `export CHECK_INTERVAL_SECONDS=1 CHECKS_MAX=${stalls ? evicted.length + 1 : 120}`;
  const ended = await cluster.spawn(`${limits} SETTLE_SECONDS=0\n${UPDATE}`).ended;
  t.match(ended, stalls ? { code: 1, stderr: /has stalled/ } : { code: 0 });
  // The order varies, because a new pod can become ready in the middle of the script's loop.
  const numbers = ended.stdout.match(/(?<=evicted conclave-)\d/g) ?? [];
  t.same(numbers.map(Number).sort(), evicted);
  t.notMatch(readFileSync(stops, 'utf8'), /with [01] others/, 'a majority stays ready');
  return ended;
}

test("the Dockerfile's entry point is the installed package", { skip }, async (t) => {
  const log = await cluster.run(`k='kubectl --namespace default'
    $k run version --image ${IMAGE} --restart Never -- --version >&2
    $k wait pod/version --for jsonpath={.status.phase}=Succeeded --timeout 2m >&2
    $k logs version`);
  t.match(log, packageVersion());
});

test('the StatefulSet starts three servers that require TLS', { skip }, async (t) => {
  writeManifest(1);
  await cluster.run(`cp '${DEPLOY}'/*.sh .; echo secret > secret.txt`);
  const { code, stderr } = await cluster.spawn(INSTALL).ended;
  t.equal(code, 0, stderr);
  t.notMatch(stderr, /PodSecurity/);
  await untilHealthy(3);
  t.equal(await redis(0, 'set key saved'), 'OK');
  const host = await cluster.field('pod/conclave-0', '.status.podIP');
  t.match(await cluster.run(`redis-cli -h ${host} -p 6380 auth secret`), /requires TLS/);
});

test('rolling update: it refuses to run without the budget', { skip }, async (t) => {
  const script = cluster.spawn('kubectl delete pdb conclave >&2; bash rolling-update.sh');
  t.match(await script.ended, { code: 1, stdout: /^$/, stderr: /"conclave" not found/ });
});

test('rolling update: it waits for the controller, then replaces each pod', { skip }, async (t) => {
  await cluster.setFault('controllers-paused');
  writeManifest(2);
  const shell = 'CHECK_INTERVAL_SECONDS=1 SETTLE_SECONDS=1 bash -x';
  const update = cluster.spawn(UPDATE.replace('bash', shell));
  await update.printed(/kubectl wait/);
  await cluster.setFault();
  t.match(await update.ended, { code: 0 });
  const stops = PODS.map((pod) => `conclave-${pod} with 2 others ready`);
  t.equal(await cluster.run('sort stops'), stops.join('\n'));
});

test('rolling update: it fails if the last pod is updated but not ready', { skip }, async (t) => {
  await cluster.setFault(`pod-down ${await uidOf(2)}`);
  await untilHealthy(2);
  await checkUpdate(t, [], { stalls: true });
});

test('rolling update: it replaces a broken pod first', { skip }, async (t) => {
  writeManifest(3);
  const { stdout } = await checkUpdate(t, PODS);
  t.equal(/evicted (.*)/.exec(stdout)?.[1], 'conclave-2');
});

test('rolling update: it stops at an image that does not start', { skip }, async (t) => {
  await untilHealthy(3);
  writeManifest(3, MANIFEST.replace(IMAGE, 'missing'));
  await checkUpdate(t, [0], { stalls: true });
  await cluster.run('kubectl wait sts/conclave --for jsonpath={.status.updatedReplicas}=1');
});

test('rolling update: it waits for a pod with a lower number', { skip }, async (t) => {
  const { stdout } = await checkUpdate(t, [], { stalls: true });
  t.match(stdout, 'waiting for conclave-0');
});

test('rolling update: the old manifest rolls a broken update back', { skip }, async (t) => {
  writeManifest(3);
  await checkUpdate(t, [0]);
});

test('rolling update: it yields to a node drain, and skips the drained pod', {
  skip,
}, async (t) => {
  await untilHealthy(3);
  // The drained server still answers, so only the budget can stop the script.
  await cluster.setFault(`pod-lingers ${await uidOf(0)}`);
  const node = await cluster.field('pod/conclave-0', '.spec.nodeName');
  const drain = cluster.spawn(`kubectl drain ${node} --pod-selector app=conclave
    kubectl uncordon ${node}`);
  await untilHealthy(2);
  writeManifest(4);
  const { stderr } = await checkUpdate(t, [], { stalls: true });
  t.match(stderr, /disruption budget/);
  await cluster.setFault();
  t.match(await drain.ended, { code: 0 });
});

test('rolling update: it does not trust a stale Ready condition', { skip }, async (t) => {
  await untilHealthy(3);
  await cluster.setFault(`node-lost ${await cluster.field('pod/conclave-0', '.spec.nodeName')}`);
  await checkUpdate(t, [], { stalls: true });
  t.equal(await cluster.field('pdb/conclave', '.status.disruptionsAllowed'), '1');
  await cluster.setFault();
});

test('rolling update: it finishes a partial update, and keeps the data', { skip }, async (t) => {
  await checkUpdate(t, [1, 2]);
  t.equal(await redis(2, 'get key'), 'saved');
});

test('restore: a failed check leaves the servers and their volumes', { skip }, async (t) => {
  await cluster.run(BACKUP);
  t.equal(await redis(0, 'set key later'), 'OK');
  const uids = () => cluster.field('pods,pvc --selector app=conclave', '.items[*].metadata.uid');
  const before = await uids();
  const truncated = `head -c -1 store.backup > cut; ${RESTORE.replace('store.backup', 'cut')}`;
  const store = await startStore({ memory: true });
  await store.backup(join(cluster.folder, 'kv.backup'));
  await store.close();
  const withMetadata = (fields: string) => {
    return MANIFEST.replace(/(?<=StatefulSet\nmetadata: ).*/, `{ ${fields} }`);
  };
  for (const [manifest, script, stderr] of [
    [MANIFEST.replace('runAsNonRoot: true', ''), RESTORE, /violates PodSecurity/],
    [MANIFEST.replace(/limits: .*/, ''), RESTORE, /failed quota/],
    [MANIFEST.replace(IMAGE, 'missing'), `START_TIMEOUT=1s ${RESTORE}`, /timed out/],
    [MANIFEST, truncated, /truncated/],
    [MANIFEST, RESTORE.replace('store.backup', '<(cat store.backup)'), /must be a regular file/],
    [MANIFEST, RESTORE.replace('store.backup', 'kv.backup'), /not a backup of 'conclave serve'/],
    [MANIFEST.replace('--data=/', '--data='), RESTORE, /must pass an absolute path/],
    [withMetadata('name: conclave, namespace: default'), RESTORE, /does not match the namespace/],
    [withMetadata('name: staging'), RESTORE, /has no StatefulSet 'conclave'/],
  ] as const) {
    writeManifest(4, manifest);
    t.match(await cluster.spawn(script).ended, { code: 1, stderr });
    t.equal(await uids(), before);
  }
});

test('restore: all pods get the last successful backup', { skip }, async (t) => {
  await cluster.setFault(`pod-down ${await uidOf(0)}`);
  await t.rejects(cluster.run(BACKUP));
  writeManifest(4);
  await cluster.run(RESTORE);
  await untilHealthy(3);
  for (const pod of PODS) t.equal(await redis(pod, 'get key'), 'saved');
});

test('restore: a rerun finishes, follows --data, and keeps other volumes', { skip }, async (t) => {
  const claim = JSON.stringify({
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: { name: 'backups', labels: { app: 'conclave' } },
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
  });
  await cluster.run(`kubectl create --filename - <<< '${claim}'`);
  writeManifest(4, MANIFEST.replace('conclave/store', 'conclave/other'));
  // The quota stops the script after it has deleted the volumes.
  await cluster.run('kubectl create quota claims --hard persistentvolumeclaims=0');
  t.match(await cluster.spawn(RESTORE).ended, { code: 1, stderr: /the restore is incomplete/ });
  await cluster.run(`kubectl delete quota claims\n${RESTORE}`);
  await untilHealthy(3);
  t.equal(await redis(1, 'get key'), 'saved');
  t.match(await cluster.field('pvc', '.items[*].metadata.name'), 'backups');
});

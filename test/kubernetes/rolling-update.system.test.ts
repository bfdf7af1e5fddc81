/** Runs the rolling update of `examples/deploy` against a model of Kubernetes. */
import { spawnSync } from 'node:child_process';
import { test } from 'tap';
import { ROOT } from '../docs/documents.js';

const CASES: readonly [claim: string, setup: string, stopped: number[], exitCode: number][] = [
  ['it replaces each pod once', '', [0, 1, 2], 0],
  ['it resumes after an interruption', 'states[0]=terminating', [1, 2], 0],
  ['it replaces a broken pod first', 'states[2]=down', [2, 0, 1], 0],
  ['it stops at an image that does not start', 'started=down', [0], 1],
  ['it fails if the last pod does not start', 'hashes=(new new old) started=down', [2], 1],
  ['it waits for a pod with a lower number', 'states[0]=down hashes[0]=new', [], 1],
  ['it does not trust a stale Ready condition', 'states[1]=lost hashes[1]=new', [], 1],
  ['it yields to a node drain', 'before_eviction() { states[2]=down hashes[2]=new; }', [], 1],
  ['it refuses to run without the budget', 'has_budget=false', [], 1],
];

for (const [claim, setup, stopped, exitCode] of CASES) {
  test(`rolling update: ${claim}`, async (t) => {
    // Without a search path, the script cannot reach a real kubectl.
    const script = `PATH=/nonexistent CHECKS_MAX=8
      . test/kubernetes/cluster-model.sh
      ${setup}
      . examples/deploy/rolling-update.sh`;
    const { status, stderr } = spawnSync('bash', ['--norc', '-c', script], {
      cwd: ROOT,
      encoding: 'utf8',
    });
    const lines = stderr.split('\n').filter((it) => it !== '' && !it.includes('has stalled'));
    t.same(
      lines,
      stopped.map((pod) => `stopped ${pod}, 2 up`),
    );
    t.equal(status, exitCode);
  });
}

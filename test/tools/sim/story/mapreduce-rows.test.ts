import { test } from 'tap';
import { relevantJobRows } from '../../../../src/tools/sim/story/mapreduce-rows.js';

const JOB = [
  'coordinator assigns m0.1 to w1',
  'w1 gets a task: starts m0.1',
  'coordinator learns that m0.1 finished: accepts m0.1, assigns m1.1',
  'coordinator accepts m1.1, enters the reduce phase',
];
const ONLY_M1 = ['coordinator learns that another task finished: assigns m1.1', JOB[3]];

function kept(texts: readonly string[], problem: string): string[] {
  const rows = texts.map((text) => ({ text, weight: 0, atMicros: 0, actor: '', symbol: '*' }));
  const focus = { syncs: false, heartbeats: false, replication: false };
  return relevantJobRows(rows, problem, focus).map(({ text }) => text);
}

test('story: follows only the suspect tasks of a job', (t) => {
  const fault = 'FAULT: the map output job/m1.1/0 is lost';
  t.same(kept(JOB, 'map task 1 failed'), ONLY_M1);
  t.same(kept([...JOB, fault], 'wrong output'), [...ONLY_M1, fault]);
  t.same(kept(JOB.slice(0, 3), 'the job is stuck'), [ONLY_M1[0]]);
  t.same(kept(JOB, 'wrong output'), JOB, 'without a suspect, every task stays');
  t.end();
});

test('story: shows a normal exit only if the violation concerns workers', (t) => {
  const exit = ['mr-worker-1 learns that the job has ended: exits'];
  t.same(kept(exit, 'wrong output'), []);
  t.same(kept(exit, 'mr-worker-1 exited early'), exit);
  t.end();
});

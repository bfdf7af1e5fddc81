import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { conclave } from './child.js';
import { conclaveHere } from './in-process.js';

test('replay: a trace from sim replays identically', async (t) => {
  const file = join(t.testdir(), 'run.jsonl');
  const run = ['sim', '--scenario', 'exactly-once', '--seed', '7', '--duration', '2', '--json'];
  const simulated = JSON.parse((await conclaveHere([...run, '--trace', file])).stdout);
  const replayed = await conclave(['replay', file, '--json']);
  t.equal(replayed.code, 0);
  const { traceHash } = simulated;
  t.match(JSON.parse(replayed.stdout), { outcome: 'same', seed: '7', violations: [], traceHash });

  const lines = readFileSync(file, 'utf8').split('\n');
  lines[20] = (lines[20] ?? '').replace(/"actor":"[^"]*"/, '"actor":"somebody"');
  writeFileSync(file, lines.join('\n'));
  const changed = await conclaveHere(['replay', file]);
  t.equal(changed.code, 1);
  t.match(changed.stdout, /seed 7: event 19 was .*"somebody".* but is now /);

  writeFileSync(file, `${lines.slice(0, 15).join('\n')}\n`);
  const cut = await conclaveHere(['replay', file]);
  t.equal(cut.code, 1);
  t.match(cut.stdout, /seed 7: the trace ends after 14 events, but the replay continues with \{/);
});

test('replay: a failing trace fails again, and an invalid file is refused', async (t) => {
  const file = join(t.testdir({ 'no.jsonl': '{}\n' }), 'bug.jsonl');
  const run = ['sim', '--bug', 'adds-twice', '--seed', '1', '--duration', '5'];
  const [failed, missing, wrong, none] = await Promise.all([
    conclaveHere([...run, '--trace', file]),
    conclaveHere(['replay', join(file, 'nowhere')]),
    conclaveHere(['replay', file.replace('bug', 'no')]),
    conclave(['replay']),
  ]);
  t.equal(failed.code, 1);
  const again = await conclaveHere(['replay', file]);
  t.match(again, {
    code: 1,
    stdout: /the same \d[\d ,]* events; .*\nSEED=1 SCENARIO=exactly-once /,
  });
  t.match(missing, { code: 1, stderr: /cannot read the trace/ });
  t.match(wrong, { code: 1, stderr: /no\.jsonl: .*line 1 is not the header of a conclave trace/ });
  t.match(wrong.stderr, /pass a file written by 'conclave sim --trace'/);
  t.equal(none.code, 2);
});

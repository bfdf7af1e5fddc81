import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { mapReduce } from '../../src/services/mapreduce/job/job.js';
import { withOptionNames } from '../../src/services/mapreduce/option-advice.js';
import { runHere } from '../cli/in-process.js';
import { ROOT } from '../docs/documents.js';

test('mapreduce: errors name options in a program, and flags in the command', async (t) => {
  const folder = t.testdir({ text: 'a', old: { 'mr-out-0': '' } });
  const [text, out] = [join(folder, 'text'), join(folder, 'old')];
  const job = { app: 'wc', inputs: [text], out };
  const advice = /the option 'out'.*force: true/;
  await t.rejects(mapReduce(job), { code: 'OUTPUT', message: advice, stack: advice });
  await t.rejects(mapReduce({ ...job, app: 'grep' }), { message: /the option 'pattern'/ });
  await t.rejects(mapReduce({ ...job, inputs: ['--force'] }), { message: /--force/ });
  await t.rejects(runHere(['mapreduce', 'wc', text, '--out', out]), { message: /--out.*--force/ });
});

test('mapreduce: every message that names a flag has a form for programs', async (t) => {
  for (const folder of ['src/services/mapreduce', 'machines/mapreduce', 'actors/mapreduce']) {
    const lines = readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' })
      // Only the command runs jobs on other schedulers.
      .filter((name) => name.endsWith('.ts') && !name.startsWith('external'))
      .flatMap((name) => readFileSync(join(ROOT, folder, name), 'utf8').split('\n'))
      .filter((line) => !/^\s*[/*]/.test(line) && /['"` ]--[a-z]/.test(withOptionNames(line)));
    t.same(lines, [], folder);
  }
});

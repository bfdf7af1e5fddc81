import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { readDocuments } from '../../../src/tools/cli/proof/documents.js';
import type { Evidence } from '../../../src/tools/cli/proof/evidence.js';
import { proofPage } from '../../../src/tools/cli/proof/page.js';
import { INVARIANTS } from '../../../src/tools/sim/invariants.js';

const WAY = { chart: 'raft', state: 'role', event: 'preVote', guard: null, target: null };

function pieceAt(file: string, line: number, reason: string | null = null) {
  return { from: 0, to: 1, file, line, lines: 1, text: 'x', within: null, reason };
}

const EVIDENCE: Evidence = {
  origin: {
    version: '1.2.3',
    commit: 'abc',
    date: '2026-01-02',
    node: '20.0.0',
    cpu: 'Z80',
    cores: 2,
    system: 'linux',
  },
  runs: {
    batches: [
      {
        scenario: 'swarm',
        first: 1,
        last: 30,
        durationSeconds: 2,
        origin: { commit: 'def', node: '22.0.0' },
      },
    ],
    scenarios: [
      { scenario: 'kv', seeds: 10, simSeconds: 400, threadSeconds: 10 },
      { scenario: 'raft', seeds: 20, simSeconds: 1200, threadSeconds: 10 },
    ],
    failures: [],
  },
  coverage: {
    batches: [
      { scenario: 'raft', first: 1, last: 9 },
      { scenario: 'kv', first: 2, last: 5 },
    ],
    report: {
      build: '',
      ways: 4,
      litWays: 3,
      idleCharts: [],
      transitions: [],
      dark: [{ ...WAY, actions: ['a|b'], side: 'taken', reason: 'nobody asks' }],
      code: [pieceAt('machines/a.ts', 3), pieceAt('machines/a.ts', 9), pieceAt('b.ts', 1, 'ours')],
      ranFiles: [],
      idleFiles: [],
    },
  },
  kills: [
    { scenario: 'kv', bug: 'b1', expected: [], invariant: 'kv.S14', seed: 3, seeds: 3 },
    { scenario: 'kv', bug: 'b2', expected: [], invariant: null, seed: null, seeds: 200 },
  ],
  mutants: null,
};

test('proof: the report labels each number', (t) => {
  const page = proofPage(EVIDENCE);
  const lines = page.split('\n');
  const has = (line: string) => t.ok(lines.includes(line), line);
  has('| Seeds run | 30, 0 failures |');
  // 30 seeds in 20 s of threads, with 1600 virtual seconds.
  has('| Speed | 5,400 seeds per core-hour, 80× real time |');
  has('| 1..30 | `swarm` | 2 | def | 22.0.0 |  |');
  has('| raft | 20 | 7,200 | 120 |');
  has('| Injected bugs caught | 1 of 2 (50.0%) |');
  has('| `b2` |  | kv | **not caught** | 200 |');
  has('| Transitions and guards covered | 3 of 4 (75.0%) |');
  has('| Code blocks that no seed ran | 2 |');
  has('| raft, role | `preVote / a\\|b` | never taken | nobody asks |');
  has('| `machines/a.ts` | 3, 9 |');
  t.match(page, 'Seeds 1..9 of `raft`, 2..5 of `kv` covered 3 of 4 outcomes');
  t.match(
    page,
    'Generated 2026-01-02 by version 1.2.3, commit `abc`; Node.js 20.0.0, 2 × Z80, linux',
  );
  has(`| Invariants | ${INVARIANTS.size} |`);
  t.notMatch(page, '## Failures');
  t.notMatch(page, /undefined|NaN|\[object/);
  t.end();
});

test('proof: the report lists a failed seed with its command', (t) => {
  const failure = { seed: 7, scenario: 'kv', invariant: 'kv.S14', detail: 'not linearizable' };
  const page = proofPage({ ...EVIDENCE, runs: { ...EVIDENCE.runs, failures: [failure] } });
  t.match(page, '| Seeds run | 30, 1 failure |');
  t.match(page, '| `conclave sim --scenario kv --seed 7` | kv.S14 | not linearizable |');
  t.end();
});

test('proof: surviving mutants are listed with a reason', (t) => {
  const folder = t.testdir();
  const file = join(folder, 'mutants.json');
  const mutant = {
    file: 'machines/a.ts',
    line: 5,
    rule: 'boundary',
    before: 'a < b',
    after: 'a <= b',
  };
  const mutantResults = [
    { mutant, caught: { invariant: 'S1' }, runs: 3, reached: 9 },
    { mutant, caught: { invariant: 'S2' }, runs: 5, reached: 9 },
    { mutant, caught: { invariant: 'watchdog.events' }, runs: 90, reached: 9 },
    { mutant: { ...mutant, harmless: 'a wording' }, isPassedOver: true },
    { mutant, runs: 400, reached: 0 },
    { mutant, explained: 'It is as good.', runs: 0, reached: 0 },
    { mutant, draw: 7, caught: { invariant: 'S1' }, runs: 1, reached: 1 },
    { mutant, draw: 7, kind: 'harmful', explained: 'It stalls.', failedTest: {}, runs: 9 },
    { mutant, draw: 7, kind: 'harmful', explained: 'It leaks.', runs: 9, reached: 1 },
    { mutant, draw: 7, passedFiles: ['a', 'b'], reachedFiles: ['a'], runs: 9, reached: 0 },
  ];
  writeFileSync(file, JSON.stringify(mutantResults));
  const { mutants = null } = readDocuments([file]);
  t.match(mutants, { total: 5, caught: 3, explained: 1, endless: 1, medianSeeds: 5 });
  t.same(mutants?.passedOver, [['a wording', 1]]);
  const page = proofPage({ ...EVIDENCE, mutants });
  t.match(page, '| Mutants caught, sample 1 | 3 of 5 (60.0%) |');
  t.match(page, '| Mutants caught, sample 7 | 2 of 4 (50.0%) |');
  t.match(mutants?.others, [{ caught: 1, caughtByTests: 1, harmful: 1, explained: 0 }]);
  t.match(page, '| **harmful**: It leaks. |');
  t.match(page, '| **not caught** in 9 seeds and 2 test files |');
  t.match(
    page,
    '| `machines/a.ts:5` | boundary | `a < b` | `a <= b` | **not reached** in 400 seeds |',
  );
  t.match(page, '| `machines/a.ts:5` | boundary | `a < b` | `a <= b` | It is as good. |');
  t.end();
});

test('proof: results of earlier runs are merged without duplicates', (t) => {
  const folder = t.testdir();
  const write = (name: string, document: unknown): string => {
    const file = join(folder, name);
    writeFileSync(file, JSON.stringify(document));
    return file;
  };
  const simOf = (firstSeed: number, lastSeed: number, more: object = {}) => {
    const runs = { scenario: 'kv', seeds: 10, simSeconds: 400, threadSeconds: 5 };
    return { scenario: 'kv', firstSeed, lastSeed, scenarios: [runs], failures: [], ...more };
  };
  const [first, second] = [write('a', simOf(1, 10)), write('b', simOf(11, 20))];
  // As a reader's shell has it: npm start -- sim --json > b
  const banner = '\n> conclave@1.0.0 start\n> node dist/src/cli/start.js sim [--json]\n\n';
  writeFileSync(second, banner + readFileSync(second, 'utf8'));
  const { runs, ...others } = readDocuments([first, second]);
  t.same(runs?.scenarios, [{ scenario: 'kv', seeds: 20, simSeconds: 800, threadSeconds: 10 }]);
  t.same(others, {}, 'the rest is to be measured');
  t.throws(() => readDocuments([first, second, write('c', simOf(20, 21))]), {
    code: 'USAGE',
    message: 'two files contain seed 20 of kv',
  });
  const kill = { scenario: 'kv', bug: 'b1', invariant: 'S1', seed: 1, seeds: 1 };
  t.same(readDocuments([write('d', { kills: [kill], survivors: [] })]), { kills: [kill] });
  const wrong = [{}, [1], 'text', null, simOf(1, 2, { bug: 'b1' })];
  for (const document of wrong) {
    t.throws(() => readDocuments([write('e', document)]), { code: 'INPUT' });
  }
  t.throws(() => readDocuments([join(folder, 'no')]), { code: 'INPUT', message: /ENOENT/ });
  t.end();
});

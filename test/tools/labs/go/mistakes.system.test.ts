/** Each check and each kind of fault catches a mistake in Go, and pauses fail no correct Raft. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { t as file } from 'tap';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { buildGoRaft } from '../../../../src/tools/cli/lab/go/build-raft.js';
import {
  explain,
  type LabRun,
  transcript,
  violationOf,
} from '../../../../src/tools/labs/failures.js';
import { goRaft } from '../../../../src/tools/labs/go-raft/go-bed.js';
import { type GoRaftCode, hasPauses } from '../../../../src/tools/labs/go-raft/go-code.js';
import { GoPauses } from '../../../../src/tools/labs/go-raft/go-pauses.js';
import type { LabTest } from '../../../../src/tools/labs/lab-test.js';
import { isSearch, searchSeeds } from '../../../../src/tools/labs/search/search-test.js';
import { HAS_REPEATS, HAS_SAMPLE, scaledTest, seedCount, test } from '../../../repeats.js';
import { rotation } from '../../../rotation.js';
import { failuresOf, testOf } from '../own/rafts.js';
import { withGo } from './course.js';
import { courseWithMistakes, GO_MISTAKES, type GoMistake } from './mistakes.js';
import { courseInStyle, STYLES } from './styles.js';

file.setTimeout(0);
const isInTurn = HAS_REPEATS ? rotation(file, 4) : () => true;
const { signal } = new AbortController();
const oneLine = (lines: readonly string[] = []) => lines.join(' ').replace(/[ |]+/g, ' ');
/** Another version of Go has other runs, in which any of the default seeds may catch a mistake. */
const hasRecordedGo = !withGo.skip && execFileSync('go', ['version']).includes('go1.19');
let built: Promise<GoRaftCode> | undefined;

async function build(): Promise<GoRaftCode> {
  const root = mkdtempSync(join(tmpdir(), 'conclave-mistakes-'));
  try {
    return await buildGoRaft(courseWithMistakes(root), signal);
  } finally {
    rmSync(root, { recursive: true });
  }
}

async function raftWith(MISTAKE: string) {
  built ??= build();
  const { program, tester } = await built;
  return goRaft({
    program: { ...program, environment: { MISTAKE } },
    tester: { ...tester, ...GO_MISTAKES[MISTAKE]?.tester },
  });
}

function passesWithout(sites: RegExp, labTest: LabTest, run: LabRun): boolean {
  const { request } = GoPauses.prototype;
  GoPauses.prototype.request = function (server, site, ...rest) {
    return !sites.test(site) && request.call(this, server, site, ...rest);
  };
  try {
    return violationOf(labTest, run) === undefined;
  } finally {
    GoPauses.prototype.request = request;
  }
}

const results = new Map<string, ReturnType<typeof findRun>>();
const catching = (mistake: string) => getOrAdd(results, mistake, () => findRun(mistake));

/** Tries the recorded seed first. `run` is undefined if no default seed catches the mistake. */
async function findRun(mistake: string) {
  const { caught, fault, pause, settings, searchShare } = GO_MISTAKES[mistake] as GoMistake;
  const [name, recorded, detail] = caught;
  const raft = await raftWith(mistake);
  const labTest = testOf(raft, name);
  const run = (isSearch(labTest) ? searchSeeds(labTest, searchShare ?? raft.searchShare) : [1])
    .filter((seed) => hasPauses(seed) === hasPauses(recorded))
    .sort((a, b) => Number(b === recorded) - Number(a === recorded))
    .map((seed) => ({ seed, ...(settings && { settings }) }))
    .find((it) => {
      if (!detail.test(violationOf(labTest, it)?.detail ?? '')) return false;
      if (pause && !passesWithout(pause, labTest, it)) return false;
      return fault?.test(oneLine(transcript(raft, labTest, it))) ?? true;
    });
  return { raft, labTest, run };
}

for (const [mistake, { caught, isSlow }] of Object.entries(GO_MISTAKES)) {
  if (isSlow ? !HAS_REPEATS : !HAS_SAMPLE) continue;
  scaledTest(`${caught[0]} catches ${mistake}`, withGo, async (t) => {
    const { run } = await catching(mistake);
    if (hasRecordedGo) t.equal(run?.seed, caught[1]);
    else t.ok(run);
  });
}

test('a story shows the steps that change or commit the disputed entry', withGo, async (t) => {
  for (const [mistake, cause] of [
    [
      'always-truncates',
      /gets AppendEntries\([^)]*\), sent at \d+ ms: removes entr[^:]* was committed/,
    ],
    ['commits-old-terms', /applies [\d-]+; \d+@\d+ is of an older term/],
  ] as const) {
    const { raft, labTest, run = { seed: 1 } } = await catching(mistake);
    const { lines, violation } = explain(raft, labTest, run, 80) ?? {};
    t.match(oneLine(lines), cause);
    t.match(oneLine(lines), 'Logs are shown as last persisted');
    t.same(
      lines?.filter((it) => it.length > 80),
      [],
    );
    t.same(violation, violationOf(labTest, run), 'the log does not change the verdict');
  }
});

test("goroutines pause only in the search, and not in the course's tests", withGo, async (t) => {
  const raft = await raftWith('');
  const stepsOf = (name: string) => oneLine(transcript(raft, testOf(raft, name), { seed: 2 }));
  t.match(stepsOf('A/Search'), 'pauses a goroutine');
  t.notMatch(stepsOf('B/BasicAgree'), 'pauses a goroutine');
});

for (const style of HAS_REPEATS ? STYLES : []) {
  scaledTest(`a correct Raft with ${style} passes the search`, withGo, async (t) => {
    const raft = goRaft(await buildGoRaft(courseInStyle(style, t.testdir()), signal));
    t.same(failuresOf(raft, /Search/, seedCount({ system: 0, extended: 32 }), isInTurn), []);
  });
}

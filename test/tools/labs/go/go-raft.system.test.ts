/** The test Raft and its mistakes in the simulator, built by each installation of Go. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { t as file, type Test } from 'tap';
import { buildGoRaft } from '../../../../src/tools/cli/lab/go/build-raft.js';
import { readCourseFolder } from '../../../../src/tools/cli/lab/go/course-folder.js';
import { withJumpLimit } from '../../../../src/tools/cli/lab/go/module-limits.js';
import { prepareBuild } from '../../../../src/tools/cli/lab/go/overlay.js';
import { explain, transcript, violationOf } from '../../../../src/tools/labs/failures.js';
import { decodeRpc } from '../../../../src/tools/labs/go/go-rpc.js';
import { goRaft } from '../../../../src/tools/labs/go-raft/go-bed.js';
import type { GoRaftCode } from '../../../../src/tools/labs/go-raft/go-code.js';
import type { RaftScript } from '../../../../src/tools/labs/raft/raft-plan.js';
import { type RaftUnderTest, testOn } from '../../../../src/tools/labs/raft/raft-test.js';
import { FaultInjector } from '../../../../src/tools/labs/search/fault-injector.js';
import { simulate } from '../../../../src/tools/sim-api/index.js';
import {
  firstOrAll,
  HAS_REPEATS,
  isSelected,
  repeatTest,
  scaledTest,
  test,
} from '../../../repeats.js';
import { rotation } from '../../../rotation.js';
import { ROOT } from '../../../suites.js';
import { failuresOf, testOf } from '../own/rafts.js';
import { COURSE, courseOf, edit, GO_FOLDERS, withGo } from './course.js';

file.setTimeout(0);
const isInTurn = HAS_REPEATS ? rotation(file, 4) : () => true;
const { signal } = new AbortController();
const build = (folder: string): Promise<GoRaftCode> => buildGoRaft(folder, signal);
let built: Promise<GoRaftCode> | undefined;

/** Builds the test Raft once, with the first Go on the PATH. */
function testRaft(): Promise<GoRaftCode> {
  built ??= build(join(COURSE, 'raft'));
  return built;
}

function withMistake(code: GoRaftCode, MISTAKE: string): RaftUnderTest {
  return goRaft({ ...code, program: { ...code.program, environment: { MISTAKE } } });
}

function storyOf(raft: RaftUnderTest, name: string): string {
  return explain(raft, testOf(raft, name), { seed: 1 })?.lines.join(' ').replace(/ +/g, ' ') ?? '';
}

function stepsOf(raft: RaftUnderTest, name: string): string {
  const lines = transcript(raft, testOf(raft, name), { seed: 1 });
  return lines.join(' ').replace(/[ |]+/g, ' ');
}

/** Runs a script on three servers, and returns every step, and the failure if there is one. */
function play(raft: RaftUnderTest, script: RaftScript): string {
  const scripted = testOn(raft, {
    part: 'B',
    name: 'X',
    plan: { servers: 3 },
    script,
  });
  const failure = violationOf(scripted, { seed: 1 });
  if (failure !== undefined) return `failed: ${failure.detail}`;
  return transcript(raft, scripted, { seed: 1 }).join(' ').replace(/[ |]+/g, ' ');
}

function setVariable(t: Test, name: string, value: string): void {
  const old = process.env[name];
  process.env[name] = value;
  t.teardown(() => {
    if (old === undefined) delete process.env[name];
    else process.env[name] = old;
  });
}

const ACCIDENTS: Readonly<Record<string, RegExp>> = {
  panics:
    /^code: .*raft\.go:\d+ in termAt, called from mistakes\.go:\d+ in haveAccident, panicked: .*index/,
  exits: /ended with exit status 1 after it printed ".*giving up"/,
  recurses: /^limit: .* at mistakes\.go:\d+ in haveAccident.*, overflowed its stack/,
  allocates: /^limit: .* at mistakes\.go:\d+ in haveAccident.*, needs more than 128 MB/,
  'unknown-method': /there is no handler "Raft\.Append"/,
  leaks: /^limit: .* more than 10,000\. Most were started at mistakes\.go:\d+/,
};

for (const [at, folder] of firstOrAll(GO_FOLDERS.length === 0 ? [''] : GO_FOLDERS).entries()) {
  scaledTest(`the test Raft works with the Go in ${folder}`, withGo, async (t) => {
    setVariable(t, 'PATH', folder + delimiter + process.env['PATH']);
    const code = await build(join(COURSE, 'raft'));
    const raft = goRaft(code);
    const quick = /ReElection|RPCBytes|Count|Persist1|SnapshotAllCrash$|Search/;
    t.same(failuresOf(raft, HAS_REPEATS ? /./ : quick, HAS_REPEATS ? 48 : 2, isInTurn), []);
    if (HAS_REPEATS) {
      const found = violationOf(testOf(withMistake(code, 'floods'), 'A/InitialElection'), {
        seed: 1,
      });
      t.match(found?.detail, /flood of goroutines: .* Most were started at mistakes\.go:\d+/);
    }
    if (!isSelected(at, [0])) return;

    const { scenario } = testOf(raft, 'D/SnapshotInitUnreliable');
    const hashOf = (seed: number) => simulate({ scenario, seed }).traceHash;
    t.equal(hashOf(1), hashOf(1), 'a seed repeats its run');
    t.not(hashOf(1), hashOf(2));

    const steps = stepsOf(withMistake(code, 'prints'), 'B/BasicAgree');
    t.match(steps, /gets AppendEntries\(Term 1, PrevLogIndex 0, PrevLogTerm 0, Entries ×1,/);
    for (const text of ['to a file', '"to stdout"', 'to the log', 'to stderr'])
      t.match(steps, text);

    for (const [mistake, message] of Object.entries(ACCIDENTS)) {
      const broken = withMistake(code, mistake);
      const found = violationOf(testOf(broken, 'A/InitialElection'), { seed: 1 });
      t.match(`${found?.invariant}: ${found?.detail}`, message);
    }
    const wasm = withJumpLimit(Buffer.from(code.program.wasm, 'base64')).toString('base64');
    const limited = { ...code, program: { ...code.program, wasm } };
    t.equal(
      stepsOf(withMistake(limited, 'prints'), 'B/BasicAgree'),
      steps,
      'a page has the same run',
    );
    t.match(
      storyOf(withMistake(limited, 'spins-later'), 'A/InitialElection'),
      /Cannot run .* a goroutine loops without waiting/,
    );

    const deadlock = storyOf(withMistake(code, 'applies-under-lock'), 'D/SnapshotBasic');
    t.match(deadlock, /may be in a deadlock/);
    t.match(deadlock, /waits to send on a channel at raft\.go:\d+ in applier/);
    t.match(deadlock, /waits for a lock at raft\.go:\d+ in Snapshot/);

    const collects = withMistake(code, 'collects-garbage');
    t.same(failuresOf(collects, /InitialElection/, 0), [], 'the collector may interrupt a call');

    const count = testOf(withMistake(code, 'broadcasts'), 'B/Count');
    for (const seed of [1, 2, 3, 4])
      t.equal(violationOf(count, { seed }), undefined, `a burst commits at once, seed ${seed}`);

    const noOp = withMistake(code, 'no-op');
    const shifted = storyOf(noOp, 'B/BasicAgree');
    t.match(shifted, /no-op shifts the indexes .* `go test` will fail/);
    t.notMatch(shifted, 'goroutines', 'only a stall lists them');
    t.same(failuresOf(noOp, /B\/Rejoin/, 0), [], 'a struct in an interface can be sent again');
  });
}

repeatTest('a burst of Start calls shares its messages', withGo, async (t) => {
  const raft = withMistake(await testRaft(), 'signals');
  t.same(failuresOf(raft, /Count/, 0), []);
  t.match(stepsOf(raft, 'B/Count'), /gets start\(1\), the first of 12 in a row: returns index 1/);
});

repeatTest("the log's size is the course's, also on a server that is down", withGo, async (t) => {
  const sizes: number[] = [];
  play(goRaft(await testRaft()), function* (lab) {
    for (const command of [1, 1, 1, lab.command()]) {
      yield* lab.one(command, { servers: 3 });
      sizes.push(yield* lab.logSize());
    }
    yield* lab.crash(...lab.all());
    sizes.push(yield* lab.logSize());
  });
  const [, second = 0, third = 0, fourth = 0, down] = sizes;
  t.equal(fourth - third, third - second + 8, 'gob has 1 byte for 1, and 9 for rand.Int()');
  t.equal(down, fourth);
});

test('a call waits for its handler while the server is up and connected', withGo, async (t) => {
  const raft = withMistake(await testRaft(), 'waits');
  for (const fault of ['disconnect', 'start'] as const) {
    const steps = play(raft, function* (lab) {
      const follower = lab.after(yield* lab.checkOneLeader());
      yield* lab.sleep(12_000);
      if (fault === 'disconnect') lab.disconnect(follower);
      else yield* lab.restart(follower);
      yield* lab.sleep(150);
    });
    t.match(steps, /Wait returns true after 10 s.*Wait returns false after [23] s/, fault);
  }
});

repeatTest('lost calls and reads of the clock do not stall a correct Raft', withGo, async (t) => {
  const code = await testRaft();
  const terms: number[] = [];
  play(withMistake(code, 'selects'), function* (lab) {
    lab.disconnect(lab.after(yield* lab.checkOneLeader()));
    terms.push(yield* lab.checkTerms());
    yield* lab.sleep(20_000);
    terms.push(yield* lab.checkTerms());
  });
  t.equal(terms[1], terms[0] ?? 0, 'GetState does not keep restarting the heartbeat timer');
  t.same(failuresOf(withMistake(code, 'reads-the-clock'), /InitialElection/, 0), []);
});

repeatTest('a flood of output drops no message of its step', withGo, async (t) => {
  const code = await testRaft();
  const [quiet, noisy] = ['', 'prints-much'].map((mistake) => {
    const { scenario } = testOf(withMistake(code, mistake), 'B/BasicAgree');
    return simulate({ scenario, seed: 1 }).counters['lab.calls'];
  });
  t.equal(noisy, quiet ?? 0);
});

test('the search takes no current request for an outdated one', withGo, async (t) => {
  const raft = withMistake(await testRaft(), 'sends-under-lock');
  let sent: FaultInjector['sent'] = [];
  const start: RaftUnderTest['start'] = (world, plan, options) => {
    const bed = raft.start(world, plan, options);
    ({ sent } = new FaultInjector(bed, world.sim));
    return bed;
  };
  play({ ...raft, start }, (lab) => lab.sleep(1000));
  t.ok(sent.length > 0);
  for (const { envelope, term } of sent.slice(0, 2))
    t.ok(term >= Object(decodeRpc(envelope.payload)).Term);
});

repeatTest('the service rejects what the tester of its year rejects', withGo, async (t) => {
  const code = await testRaft();
  const cases = [
    ['snapshot-in-state', 'SnapshotBasic', {}, /a log of \d+ bytes/],
    ['truncates-snapshot', 'SnapshotInit$', {}, /a snapshot that is incomplete/],
    ['wrong-snapshot-index', 'SnapshotInstall$', {}, /with SnapshotIndex \d+$/],
    ['wrong-snapshot-index', 'SnapshotInstall$', { checksOrder: false }, /stricter/],
    ['wrong-type', 'BasicAgree', { checksTypes: true }, /passes raft\.\w+ to .* takes \*raft/],
    ['wrong-type', 'BasicAgree', { checksTypes: false }, /^$/],
    ['applies-in-make', 'BasicAgree', { readsDuringMake: false }, /deadlock/],
    ['applies-in-make', 'BasicAgree', { readsDuringMake: true }, /^$/],
  ] as const;
  for (const [mistake, name, traits, failure] of cases) {
    const raft = withMistake({ ...code, tester: { ...code.tester, ...traits } }, mistake);
    t.match(failuresOf(raft, new RegExp(name), 0).join(), failure, mistake);
  }
});

repeatTest(
  'a story gives no term for a server whose GetState has never returned',
  withGo,
  async (t) => {
    const code = await testRaft();
    const tester = { ...code.tester, readsDuringMake: false };
    const story = storyOf(withMistake({ ...code, tester }, 'applies-in-make'), 'B/BasicAgree');
    t.match(story, 'ends as non-leader in an unknown term');
    t.notMatch(story, 'term 0');
  },
);

scaledTest('a Raft whose calls wait for its lock is not accused', withGo, async (t) => {
  const slow = withMistake(await testRaft(), 'slow');
  const names = HAS_REPEATS ? /^[ABD]\/(?!Count)|Persist|Search/ : /ConcurrentStarts|[BD]\/Search/;
  t.same(failuresOf(slow, names, HAS_REPEATS ? 48 : 4, isInTurn), []);
});

repeatTest('the layouts of all years build unchanged', withGo, async (t) => {
  const root = t.testdir();
  setVariable(t, 'GOFLAGS', '-race -buildmode=pie');
  const old = goRaft(await build(courseOf(2020, join(root, '2020'))));
  t.same(failuresOf(old, /Persist3/, 0), []);

  const conditional = goRaft(await build(courseOf(2022, join(root, '2022'))));
  const steps = stepsOf(conditional, 'D/SnapshotInstall');
  const installs = steps.match(/applies a snapshot/g)?.length;
  t.ok(installs, 'the service installs snapshots');
  t.equal(steps.match(/"refuses a snapshot"/g)?.length, installs, 'and none that Raft refuses');

  const code = await build(courseOf(2025, join(root, '2025')));
  t.match(
    stepsOf(withMistake(code, 'prints'), 'C/Persist3'),
    /server: starts: with a ticker.*to a file.*restarts/,
  );
});

repeatTest(
  'a build that fails says whether the solution or this tool is at fault',
  withGo,
  async (t) => {
    const root = t.testdir();
    const cases = [
      [
        'go rf.ticker()',
        'rf.mu.Unlock(); go rf.reset()',
        /does not compile:\n.*raft\.go:92:24: rf\.reset undefined/,
      ],
      ['300+rand', 'Interval+rand', /^cannot run .* uses Interval from config\.go/],
      ['GetState() (', 'GetState(...int) (', /^cannot run .* must be those of the course/],
      [
        /^const \(\n\ttick/gm,
        'import "syscall"\nvar _ = syscall.SIGUSR1\n$&',
        /^cannot run .* signals/,
      ],
    ] as const;
    for (const [at, [from, to, message]] of cases.entries()) {
      const folder = courseOf(2024, join(root, `${at}`));
      edit(join(folder, 'raft.go'), [from, to]);
      await t.rejects(build(folder), { code: 'INPUT', message });
    }
    const folder = courseOf(2024, join(root, 'field'));
    edit(join(folder, 'persister.go'), [
      '\nfunc MakePersister',
      'func f() {\n\tq.snapshotTerm = p.snapshotTerm\n}$&',
    ]);
    await t.rejects(build(folder), { message: /^cannot run .* saves the field snapshotTerm/ });
    setVariable(t, 'GOFLAGS', '-ldflags=-unknown -gcflags=-unknown');
    await t.rejects(build(join(COURSE, 'raft')), {
      message: /^cannot run .* toolchain has failed/,
    });
  },
);

test('gofmt and go vet accept the shims and the test Raft', withGo, async (t) => {
  const unformatted = spawnSync('gofmt', ['-l', join(ROOT, 'src/tools/labs'), COURSE]);
  t.same([unformatted.status, `${unformatted.stdout}${unformatted.stderr}`], [0, '']);
  // The shims compile only within a course, and go vet needs their folders on the disk.
  const root = t.testdir();
  const { go } = await prepareBuild(readCourseFolder(courseOf(2025, root)), signal);
  for (const [path, text] of go.overlay) {
    mkdirSync(dirname(path), { recursive: true });
    if (text === undefined) rmSync(path);
    else writeFileSync(path, text);
  }
  const env = { ...process.env, GOOS: 'js', GOARCH: 'wasm' };
  const vet = spawnSync('go', ['vet', '-trimpath', './...'], { cwd: root, env });
  t.same([vet.status, `${vet.stderr}`], [0, '']);
});

/** The probation of a cluster's epochs, against the real table in virtual time. */
import { test } from 'tap';
import { Probation, type WaitingStep } from '../../../../src/services/system/cluster/probation.js';
import {
  type Control,
  decodeJson,
  encodeJson,
  type TableState,
} from '../../../../src/services/system/cluster/table/protocol.js';
import { SystemTable } from '../../../../src/services/system/cluster/table/table.js';
import { TENURE_CELLS, Tenure } from '../../../../src/services/system/cluster/tenure.js';
import { ManualLoop } from '../../../store/clients/manual-loop.js';

const COMMIT_MS = 2;

/** Each `takeOver` begins an epoch, and the server of the last one vanishes. */
function cluster() {
  const table = new SystemTable();
  const apply = (command: Uint8Array) => table.apply(command, { timeMicros: 0 });
  const survivors = { epoch: 0 };
  let epoch = 0;
  const takeOver = () => {
    const loop = new ManualLoop();
    const expected = { epoch: epoch++, version: null };
    const claim: Control = { type: 'claim', server: 'a', claim: epoch, expected };
    const claimed = decodeJson<TableState>(apply(encodeJson(claim)));
    const request = (_: string, command: Uint8Array, done: (result: Uint8Array) => void) => {
      loop.after(COMMIT_MS, () => done(apply(command)));
    };
    const tenure = new Tenure({
      loop,
      table: { request } as never,
      claimed,
      claimSentMs: 0,
      sharedNumbers: (length) => new Float64Array(length),
      onEnd: () => {},
    });
    const probation = new Probation(tenure, loop, () => survivors.epoch);
    const isOnProbation = () => tenure.cells[TENURE_CELLS.isOnProbation] === 1;
    /** Begins a step as a driver does. The result has the verdict, once there is one. */
    const begin = (name: string) => {
      const step: WaitingStep & { verdict?: string } = {
        name,
        decide: (verdict) => {
          step.verdict ??= verdict;
        },
      };
      if (isOnProbation()) {
        probation.enter(step);
        loop.advance(COMMIT_MS);
      } else step.decide('run');
      return step;
    };
    return { loop, probation, isOnProbation, begin, epoch };
  };
  return { takeOver, survivors };
}

/** Each epoch runs the healthy steps, and then ends in the bad one. Counts those that run it. */
function runsOfBadStep({ takeOver }: ReturnType<typeof cluster>, healthySteps = 0): number {
  for (let runs = 0; runs < 10; runs++) {
    const { probation, begin } = takeOver();
    for (let at = 0; at < healthySteps; at++) probation.leave(begin(`healthy ${at}`));
    if (begin('bad').verdict === 'fatal') return runs;
  }
  return Infinity;
}

test('a step is fatal after one unstable epoch and two probations', async (t) => {
  t.equal(runsOfBadStep(cluster()), 3);
});

test('a fatal step that comes after the budget costs one more server', async (t) => {
  t.equal(runsOfBadStep(cluster(), 2_000), 4);
});

for (const order of ['aaaaaaaaaa', 'ababababab', 'aaabbaabba']) {
  test(`two steps that end the process both become fatal, in the order ${order}`, async (t) => {
    const { takeOver } = cluster();
    // Each letter names the first step of an epoch. No dead letter is committed before a death.
    const deaths = [...order].findIndex((first) => {
      const { begin } = takeOver();
      return [first, first === 'a' ? 'b' : 'a'].every((name) => begin(name).verdict === 'fatal');
    });
    t.equal(deaths, 5);
  });
}

test('a retry of a fatal step runs, and a stable epoch forgets the deaths', async (t) => {
  const subject = cluster();
  runsOfBadStep(subject);
  const { begin } = subject.takeOver();
  t.same([begin('bad').verdict, begin('bad').verdict], ['fatal', 'run']);
  const { loop, probation } = subject.takeOver();
  probation.onStarted((done) => done());
  loop.advance(1_000);
  t.equal(runsOfBadStep(subject), 3);
});

test('a server that has only lost its lease does not count as a death', async (t) => {
  const subject = cluster();
  for (let count = 0; count < 10; count++) {
    const { begin, epoch } = subject.takeOver();
    t.equal(begin('bad').verdict, 'run');
    // The server of this epoch is still frozen when its successor starts.
    subject.survivors.epoch = epoch - 1;
  }
  subject.survivors.epoch++;
  t.equal(runsOfBadStep(subject), 2);
});

test('a probation ends with its budget, even while members are starting', async (t) => {
  const { takeOver } = cluster();
  takeOver();
  const { loop, probation, begin, isOnProbation } = takeOver();
  for (let at = 0; at < 10_000 && isOnProbation(); at++) probation.leave(begin(`${at}`));
  t.ok(loop.elapsedMs() > 1_000 && loop.elapsedMs() < 2_000);
});

for (const hasReturned of [true, false]) {
  test(`an epoch is stable only if its step has returned: ${hasReturned}`, async (t) => {
    const { takeOver } = cluster();
    const { loop, probation } = takeOver();
    let passed = 0;
    // The step arrives after the first barrier, as a repeated call does.
    probation.onStarted((done) => (hasReturned || passed++ === 0) && done());
    loop.advance(60_000);
    t.equal(takeOver().isOnProbation(), !hasReturned);
  });
}

test('a step that hangs stays the suspect, and the others continue', async (t) => {
  const subject = cluster();
  subject.takeOver();
  const { loop, begin } = subject.takeOver();
  const [bad, other] = [begin('bad'), begin('other')];
  t.same([bad.verdict, other.verdict], ['run', undefined]);
  loop.advance(1_000);
  t.equal(other.verdict, 'run');
  t.equal(runsOfBadStep(subject), 1);
});

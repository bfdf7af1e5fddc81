/** An edit must never leave an actor or a durable instance in two exclusive states. */
// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
import { test } from 'tap';
import * as xstate from 'xstate';
import { StateLoader } from '../../../src/services/system/deploys/state-loader.js';
import { decodeRecord, encodeRecord } from '../../../src/services/system/storage/records.js';
import { TestCluster } from '../durable/test-cluster.js';
import { TestHost } from './test-host.js';

const x: any = xstate;
const PARALLEL = { type: 'parallel' };
const COMPOUND = { initial: 'post' };
/** With this transition, the machine alone does not show whether XState has caused an overlap. */
const INNER = { on: { back: '.last' } };
const BOTH = { on: { both: { target: ['.delivering.post', '.delivering.courier'] } } };

function machineOf(kind: object, working: object = {}, version?: string) {
  const delivering = { ...kind, states: { post: { tags: 'post' }, courier: { tags: 'courier' } } };
  const states = { last: { type: 'history', history: 'deep' }, delivering };
  return x.createMachine({
    id: 'm',
    version,
    initial: 'working',
    on: { pause: '.paused', resume: '.working.last' },
    states: { working: { initial: 'delivering', states, ...working }, paused: {} },
  });
}

function recordOf(machine: any, types: readonly string[], format = 'new'): Uint8Array {
  const host = new TestHost({ machine, persist: true }).turn(...types.map((type) => ({ type })));
  const record = host.records.at(-1) as Uint8Array;
  return format === 'new' ? record : withoutVersion7(record, machine);
}

function withoutVersion7(record: Uint8Array, machine: any): Uint8Array {
  const bytes = Buffer.from(encodeRecord({ ...decodeRecord(record, machine), fields: undefined }));
  const marker = bytes.indexOf('overlaps');
  if (marker >= 0) bytes.write('unknown1', marker);
  return bytes;
}

/** Returns the tags after the load and these events, or the reason for the refusal. */
function continued(spec: any, record: Uint8Array, ...types: string[]): unknown {
  const persistent = { ...spec, persist: true };
  const loader = new StateLoader(persistent, { isDeploy: true, unixMs: () => 0 });
  const loaded = loader.load('me', record);
  if ('problem' in loaded) return loaded.problem;
  const host = new TestHost(persistent, [loaded.record ?? record]);
  return host.turn(...types.map((type) => ({ type }))).snapshot.tags;
}

const POST = new Set(['post']);
const OVERLAP = new Set(['post', 'courier']);
const migrate = ({ value, context }: any) => ({ value, context });

test('exclusive states: former regions need migrate, and their history is forgotten', async (t) => {
  for (const [working, format] of [
    [{}, 'new'],
    [{}, 'old'],
    [INNER, 'new'],
    [BOTH, 'new'],
  ] as const) {
    const [old, machine] = [machineOf(PARALLEL, working), machineOf(COMPOUND, working)];
    const active = recordOf(old, [], format);
    t.match(continued({ machine }, active), /was removed or restructured/);
    t.match(continued({ machine, migrate }, active), /which the machine cannot be in/);
    const paused = recordOf(old, ['pause'], format);
    t.same(continued({ machine }, paused, 'resume'), POST);
    t.same(
      continued({ machine: machineOf(COMPOUND, working, '2'), migrate }, paused, 'resume'),
      POST,
    );
    t.same(continued({ machine: old }, paused, 'resume'), OVERLAP);
  }
});

test('exclusive states: unchanged code loads those that XState has entered', async (t) => {
  const machine = machineOf(COMPOUND, BOTH);
  for (const format of ['new', 'old']) {
    t.same(continued({ machine }, recordOf(machine, ['both'], format)), OVERLAP);
    t.same(continued({ machine }, recordOf(machine, ['both', 'pause'], format), 'resume'), OVERLAP);
  }
});

test('exclusive states: the same holds for durable statecharts', async (t) => {
  const valueAfter = async (machines: any[], before: string[], after: string[]) => {
    const cluster = new TestCluster();
    const first = cluster.start(machines[0]);
    await first.create('a');
    for (const type of before) await first.get('a').send({ type });
    const instance = cluster.start(machines[1]).get('a');
    for (const type of after) await instance.send({ type });
    return (await instance.getSnapshot()).tags;
  };
  for (const working of [{}, INNER, BOTH]) {
    const edit = [machineOf(PARALLEL, working), machineOf(COMPOUND, working)];
    t.same(await valueAfter(edit, ['pause'], ['resume']), POST);
    await t.rejects(valueAfter(edit, [], []), { code: 'INCOMPATIBLE' });
  }
  const unchanged = [machineOf(COMPOUND, BOTH), machineOf(COMPOUND, BOTH)];
  t.same(await valueAfter(unchanged, ['both', 'pause'], ['resume']), OVERLAP);
});

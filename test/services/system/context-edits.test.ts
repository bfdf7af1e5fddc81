/** How a stored context continues under code whose initial context has other fields. */
// biome-ignore-all lint/suspicious/noExplicitAny: the machines and their states have no types.
import { test } from 'tap';
import { assign, createMachine } from 'xstate';
import { StateLoader } from '../../../src/services/system/deploys/state-loader.js';
import { keyOf } from '../../../src/services/system/messaging/peers.js';
import { decodeRecord, encodeRecord } from '../../../src/services/system/storage/records.js';
import { TestHost } from './test-host.js';

const on = {
  earn: { actions: assign({ cents: 500, note: 'only assign adds this' }) },
  forget: { actions: ({ context }: any) => delete context.cents },
};
const same = ({ value, context }: any) => ({ value, context });

function specOf(context: any, { version, ...more }: any = {}): any {
  return { machine: createMachine({ id: 'm', version, context, on }), persist: true, ...more };
}

function recordOf(spec: any, type = 'earn'): Uint8Array {
  return new TestHost(spec).turn({ type }).records.at(-1) as Uint8Array;
}

function load(spec: any, record: Uint8Array, name = 'f#k'): any {
  const loader = new StateLoader(spec, { isDeploy: true, unixMs: () => 0, server: '@s' });
  const loaded: any = loader.load(name, record);
  const stored = loaded.state && decodeRecord(loaded.record ?? record, spec.machine);
  return { ...loaded, context: stored?.snapshot.context, warned: [...loader.filledFields.keys()] };
}

const EARNED = { cents: 500, note: 'only assign adds this' };
const wallet = recordOf(specOf({ cents: 0 }));

test('new fields: each member stores its own initial values, and no action runs', async (t) => {
  const context = ({ self, input }: any) => {
    const vip = keyOf(self) === 'vip' && { discount: 5 };
    return { cents: 0, id: keyOf(self), self, bank: self.system.get('bank'), ...input, ...vip };
  };
  const machine = createMachine({ id: 'm', context, entry: () => t.fail('an action has run') });
  const spec = { machine, persist: true, input: { fees: [] } };
  const loader = new StateLoader(spec, { isDeploy: true, unixMs: () => 0 });
  const [a, b] = ['f#a', 'f#vip'].map((it) => (loader.load(it, wallet) as any).state.snapshot);
  t.has([a.context, b.context], [{ id: 'a' }, { id: 'vip', discount: 5 }]);
  t.ok(a.context.fees !== b.context.fees && a.context.fees !== spec.input.fees);
  const added = {
    id: 'k',
    self: { $peer: 'f#k@s', $mayCreate: false },
    bank: { $peer: 'bank' },
    fees: [],
  };
  const loaded = load(spec, wallet);
  t.same([loaded.context, loaded.isUpgraded, loaded.warned], [{ ...EARNED, ...added }, true, []]);
});

test('new fields: they are filled in after migrate', async (t) => {
  const migrate = ({ value, context }: any) => ({ value, context: { seen: Object.keys(context) } });
  const spec = specOf({ cents: 0, fees: 1 }, { version: '2', migrate });
  t.same(load(spec, wallet).context, { seen: ['cents', 'note'], cents: 0, fees: 1 });
});

test('new fields: an edit that also removes one needs migrate', async (t) => {
  for (const first of [0, undefined]) {
    const old = recordOf(specOf({ cents: first }));
    const { problem, remedy } = load(specOf({ balance: first }), old);
    t.match(problem, /has lost 'cents' and gained 'balance', which may be a rename/);
    const migrate = new Function(`return ${remedy.split('migrate: ')[1]}`)();
    const { record, context } = load(specOf({ balance: first }, { migrate }), old);
    t.same(context, { note: EARNED.note, balance: 500 });
    const later = load(specOf({ balance: first }, { migrate, version: '2' }), record);
    t.same(later.context, context, 'a later deploy runs the suggested migrate again');
  }
  const copying = ({ value, context }: any) => ({ value, context: { balance: 9, ...context } });
  const renamed = load(specOf({ balance: 0 }, { migrate: copying }), wallet).record;
  t.match(load(specOf({ cents: 0 }), renamed).problem, /rename/, "a rollback's value is stale");
  t.equal(load(specOf({ fees: 1 }, { migrate: same }), wallet).context.fees, 1);
  const removal = load(specOf({}), wallet);
  t.same([removal.context, removal.isUpgraded], [EARNED, false]);
  t.equal(load(specOf({ fees: 1 }), removal.record).context.fees, 1, 'two edits are no rename');
  t.same(load(specOf({ cents: 0, note: '' }), wallet).context, EARNED, 'nothing is missing');
});

test('new fields: a migrate for another edit does not hide a rename', async (t) => {
  const record = recordOf(specOf({ cents: 0 }, { migrate: same }));
  t.match(load(specOf({ balance: 0 }, { migrate: same }), record).problem, /converts neither/);
  const migrate = ({ value, context }: any) => ({ value, context: { balance: context.cents } });
  t.same(load(specOf({ balance: 0 }, { migrate }), record).context, { balance: 500 });
  t.ok(load(specOf({ balance: 0 }, { migrate: same, version: '2' }), record).state);
  const machine = createMachine({ id: 'renamed', context: { balance: 0 } });
  t.match(load({ machine, persist: true, migrate: same }, wallet).problem, /converts neither/);
});

test('new fields: unchanged code loads its records as they are', async (t) => {
  const input = { cents: 0 };
  const cases = [
    [specOf({ cents: 0 }), specOf({ cents: 0 }), 'forget'],
    [
      specOf((it: any) => ({ cents: it.input.cents }), { input }),
      specOf((it: any) => ({ cents: it.input.cents })),
      'earn',
    ],
    [specOf(undefined), specOf(undefined), 'earn'],
    [specOf([1, 2]), specOf([1, 2]), 'other'],
  ] as const;
  for (const [writer, reader, type] of cases) {
    const loaded = load(reader, recordOf(writer, type));
    t.same([loaded.problem, loaded.record], [undefined, undefined]);
  }
});

test('new fields: a record without a list of fields is filled in, with a warning', async (t) => {
  const spec = specOf({ cents: 0 });
  const old = encodeRecord({ ...decodeRecord(wallet, spec.machine), fields: undefined });
  const loaded = load(specOf({ balance: 0, unset: undefined }), old);
  t.same(
    [loaded.context, loaded.warned],
    [{ ...EARNED, balance: 0, unset: undefined }, ['balance']],
  );
  const unchanged = load(spec, old);
  t.same([unchanged.isUpgraded, unchanged.warned], [false, []]);
  t.match(load(specOf({ balance: 0 }), unchanged.record).problem, /rename/, 'it now has the list');
});

test('new fields: a value that cannot be stored refuses the state', async (t) => {
  t.match(load(specOf({ cents: 0, hook: () => {} }), wallet).problem, /cannot store/);
});

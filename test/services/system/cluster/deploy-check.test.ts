/** A new version checks the members in a replica's memory, and later only those that change. */
// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
import { test } from 'tap';
import { concatenate } from '../../../../actors/codec/bytes.js';
import { DeployCheck } from '../../../../src/services/system/cluster/deploy-check.js';
import { TableMemory } from '../../../../src/services/system/cluster/table/table-memory.js';
import { CODE_KEY } from '../../../../src/services/system/families/stored-members.js';
import { decodeRecord, encodeRecord } from '../../../../src/services/system/storage/records.js';
import {
  encodeRow,
  liveRows,
  NO_VALUE,
  wholeWrites,
} from '../../../../src/services/system/storage/rows.js';
import { call, remove, x } from '../test-family.js';
import { TestHost } from '../test-host.js';

const PARTITION = 'me partition 1';

function specOf(states: string[], more: object = {}) {
  const on = Object.fromEntries(states.map((it) => [it, `.${it}`]));
  const config = { initial: 'open', on, states: Object.fromEntries(states.map((it) => [it, {}])) };
  const machine = x.createMachine({ ...config, version: 'migrate' in more ? '2' : undefined });
  return { machine, persist: true, ...more };
}

function checkOf(spec: object, options = {}): DeployCheck {
  const definition = { actors: {}, families: { me: spec } } as any;
  return new DeployCheck({ definition, version: 'new', options });
}

/** The old version. `write` runs calls, and applies their rows to the memory. */
function oldVersion() {
  const host = new TestHost(specOf(['open', 'held']), [], { isFamily: true });
  const memory = TableMemory.create();
  const write = (...calls: Parameters<TestHost['receive']>) => {
    const records = host
      .receive(...calls)
      .settle()
      .records.splice(0);
    memory.write(PARTITION, wholeWrites('me', records));
  };
  write(...[...'abc'].map((key) => call(key, { type: 'open' })));
  return { memory, write };
}

test('deploy check: each round reads only the members that have changed', async (t) => {
  const { memory, write } = oldVersion();
  const migrated: string[] = [];
  const migrate = ({ id, value, context }: any) => migrated.push(id) && { value, context };
  const check = checkOf(specOf(['open', 'held'], { migrate }));
  await check.catchUp(memory);
  t.same(migrated.splice(0), ['a', 'b', 'c']);
  write(call('b', { type: 'held' }), call('d', { type: 'open' }));
  await check.catchUp(memory);
  t.same([migrated.splice(0), check.changesOf(PARTITION)], [['b', 'd'], 'records']);
  await check.catchUp(oldVersion().memory);
  t.same(migrated, ['a', 'b', 'c'], 'the memory of a restarted replica is checked afresh');
});

test('deploy check: a member refuses the deploy only while it does not fit', async (t) => {
  const { memory, write } = oldVersion();
  const check = checkOf(specOf(['open']));
  const verify = async (it = check) => {
    await it.catchUp(memory);
    return it.verify(memory);
  };
  t.same([await verify(), check.changesOf(PARTITION)], [[], 'nothing']);
  write(call('a', { type: 'held' }), call('c', { type: 'held' }));
  await t.rejects(verify(), { code: 'ACTOR_FAILED', message: /cannot load 2 of its members/ });
  t.match(await verify(checkOf(specOf(['open']), { skipIncompatible: true })), [/without 2 of/]);
  write(call('a', { type: 'open' }), remove('c'));
  t.same(await verify(), []);
});

test("deploy check: a start waits for another version's conversion pass", async (t) => {
  const { memory } = oldVersion();
  const setCode = (value: Uint8Array) => {
    memory.write(PARTITION, [concatenate(encodeRow('me', [CODE_KEY, value]))]);
  };
  setCode(Buffer.from(JSON.stringify({ version: 'old', pass: { changesRecords: true } })));
  const order: string[] = [];
  const onWait = () => setImmediate(() => order.push('converted') && setCode(NO_VALUE));
  await checkOf(specOf(['open'])).atStart(() => memory, memory.position, onWait);
  t.same([...order, 'checked'], ['converted', 'checked']);
});

test('deploy check: a waiting start follows a replica that installs a snapshot', async (t) => {
  let { memory } = oldVersion();
  const code = Buffer.from(JSON.stringify({ version: 'old', pass: { changesRecords: true } }));
  memory.write(PARTITION, [concatenate(encodeRow('me', [CODE_KEY, code]))]);
  const onWait = () => setImmediate(() => ({ memory } = oldVersion()));
  const checked = await checkOf(specOf(['open'])).atStart(() => memory, memory.position, onWait);
  t.ok(checked === memory);
});

test('deploy check: it notes the fields that records without a list of fields get', async (t) => {
  const machineOf = (context: object) => x.createMachine({ context });
  const old = new TestHost({ machine: machineOf({ a: 0 }), persist: true }, [], { isFamily: true });
  const rows = liveRows('me', old.receive(call('k', { type: 'x' })).settle().records);
  const state = decodeRecord(rows.get('me#k') as Uint8Array, machineOf({ a: 0 }));
  const record = encodeRecord({ ...state, fields: undefined }, 0, undefined);
  const memory = TableMemory.create();
  memory.write(PARTITION, [concatenate(encodeRow('me', ['me#k', record]))]);
  const check = checkOf({ machine: machineOf({ a: 0, b: 1 }), persist: true });
  await check.catchUp(memory);
  t.same(check.filledFields(), [['me', ['b']]]);
});

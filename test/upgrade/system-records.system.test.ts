/** The records of a system's actors, between this release and 0.8.0. */
import { pathToFileURL } from 'node:url';
import { test } from 'tap';
import { createMachine, fromPromise } from 'xstate';
import { type LoadedState, StateLoader } from '../../src/services/system/deploys/state-loader.js';
import { decodeRecord } from '../../src/services/system/storage/records.js';
import { TestHost } from '../services/system/test-host.js';
import { previousRelease, skip } from './previous-release.js';

function specOf(more: object = {}, migrate?: object) {
  const a = { after: { 100: {} }, invoke: { src: fromPromise(async () => {}), input: 5 } };
  const config = { id: 'm', context: { euros: 5 }, initial: 'a', states: { a }, ...more };
  return { machine: createMachine(config), persist: true, keepDeadlines: true, ...migrate };
}

test('upgrade: 0.8.0 has the same records, and refuses migrated ones', { skip }, async (t) => {
  const url = pathToFileURL(previousRelease('src/services/system/records.js', '0.8.0'));
  const released = await import(url.href);
  const recordOf = (spec: ReturnType<typeof specOf>) => new TestHost(spec).records[0] as Uint8Array;
  const plain = specOf();
  const old = released.encodeRecord(released.decodeRecord(recordOf(plain), plain.machine));
  t.same([...recordOf(plain)], [...old]);
  t.ok(released.decodeRecord(recordOf(specOf({ version: '1' })), plain.machine));

  const versions: unknown[] = [];
  const migrate = ({ version }: { version: unknown }) => {
    versions.push(version);
    return { value: 'a', context: { cents: 500 } };
  };
  const second = specOf({ version: '2' }, { migrate });
  const loader = new StateLoader(second, { isDeploy: true, unixMs: () => 0 });
  const record = (loader.load('m', old) as LoadedState).record as Uint8Array;
  t.strictSame(versions, [undefined]);
  t.same(decodeRecord(record, second.machine).snapshot.context, { cents: 500 });
  for (const it of [record, recordOf(second)]) {
    t.throws(() => released.decodeRecord(it, plain.machine), { code: 'DATA_VERSION' });
  }
});

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { test } from 'tap';
import { createMachine, fromPromise } from 'xstate';
import { hashModule } from '../../../src/runtime/loader/module-hash.js';
import { defineSystem } from '../../../src/services/system/define.js';
import { versionOf } from '../../../src/services/system/deploys/version.js';

const CODE = { url: '', module: 'a', imports: undefined, files: [], packages: ['wallets@1.0.0'] };
const BASE = { name: 'wallet', persist: true, id: 'w', version: '1', state: 'open', src: 'pay' };

function versionWith(change: object, code = CODE): string {
  const all = { ...BASE, kind: 'families', type: 'atomic', cents: 0, ms: 5, ...change };
  const { name, persist, id, version, state, src, kind, type, cents, ms } = all;
  const states = { [state]: { invoke: { src }, after: { [ms]: 'last' } }, last: { type } };
  const config = { id, version, context: { cents }, initial: state, states };
  const machine = createMachine(config as never, { actors: { [src]: fromPromise(async () => 1) } });
  return versionOf(defineSystem({ [kind]: { [name]: { machine, persist } } } as never), code);
}

test('a version covers the code and the structure of a system, but no values', async (t) => {
  const changes = [
    { name: 'purse' },
    { kind: 'actors' },
    { persist: false },
    { id: 'other' },
    { version: '2' },
    { state: 'active' },
    { type: 'final' },
    { src: 'charge' },
  ];
  const versions = [{}, ...changes].map((it) => versionWith(it));
  versions.push(versionWith({}, { ...CODE, packages: ['wallets@1.0.1'] }));
  versions.push(versionWith({}, { ...CODE, module: 'b' }));
  t.equal(new Set(versions).size, versions.length);
  t.equal(versionWith({ cents: 7, ms: 9 }), versions[0]);
});

test("the hash of a module names the packages that the user's files import", async (t) => {
  const manifest = (name: string) => JSON.stringify({ name, version: '1.0.0', main: 'lib/a.js' });
  const lib = { 'a.js': "require('indirect')", 'package.json': '{}' };
  const folder = t.testdir({
    'main.mjs': "import 'node:fs'; import 'wallets'; import './own.mjs';",
    'own.mjs': "import 'cards';",
    node_modules: Object.fromEntries(
      ['wallets', 'cards', 'indirect'].map((it) => {
        return [it, { 'package.json': manifest(it), lib: { ...lib } }];
      }),
    ),
  });
  const hash = () => hashModule(pathToFileURL(join(folder, 'main.mjs')).href);
  t.same((await hash()).packages, ['cards@1.0.0', 'wallets@1.0.0']);
  writeFileSync(
    join(folder, 'node_modules/cards/package.json'),
    manifest('cards').replace('1', '2'),
  );
  t.same((await hash()).packages, ['cards@2.0.0', 'wallets@1.0.0']);
});

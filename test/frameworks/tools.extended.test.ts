import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import { test } from 'tap';
import { ROOT, run } from '../installation/forms.js';
import { freePorts } from '../store/bootstrap/fleet.js';

const read = (name: string) => JSON.parse(readFileSync(join(ROOT, name), 'utf8'));

test('bundlers: each entry point works in a bundle, or says what to set', async (t) => {
  const folder = t.testdir();
  const subpaths = Object.keys(read('package.json').exports).filter((it) => !it.endsWith('.json'));
  for (const name of subpaths.map((it) => `conclave${it.slice(1)}`)) {
    for (const format of ['esm', 'cjs'] as const) {
      const outfile = join(folder, format === 'esm' ? 'app.mjs' : 'app.cjs');
      // A bundle may define a system, and is refused only when it starts one.
      const start = `import { startSystem } from '${name}'; startSystem({ module: 'system.js' });`;
      const contents = name === 'conclave/system' ? start : `export * from '${name}';`;
      const stdin = { contents, resolveDir: ROOT };
      await build({ stdin, outfile, format, bundle: true, platform: 'node', logLevel: 'silent' });
      const ran = run(folder, process.execPath, outfile);
      if (/actors|charts|checker|lab|machines|sim/.test(name)) await t.resolves(ran, name);
      else await t.rejects(ran, { message: /^ConclaveError.*--external:conclave/m }, name);
    }
  }
});

function runAfter(setup: string, code: string): Promise<string> {
  const program = `const { mock } = require('node:test'); ${setup};
    import('conclave').then(async (conclave) => { ${code} });`;
  return run(ROOT, process.execPath, '-e', program);
}

test('fake timers: every start refuses fakes from before the import', async (t) => {
  const folder = t.testdir({ 'in.txt': 'a' });
  const [input, out] = ['in.txt', 'out'].map((it) => JSON.stringify(join(folder, it)));
  const code = `
    const machines = { m: (await import('xstate')).createMachine({}) };
    const servers = ['127.0.0.1:${await freePorts(1)}'];
    const results = await Promise.allSettled([
      conclave.startStore({ memory: true }), conclave.connectStore({ servers }), conclave.startKvServer(),
      conclave.startDurable({ machines, memory: true }), conclave.connectDurable({ machines, servers }),
      conclave.startServer({ port: 0, memory: true }), conclave.RaftCluster.start({ memory: true }), conclave.ActorSystem.start(),
      conclave.mapReduce({ app: 'wc', inputs: [${input}], out: ${out} }),
    ]);
    for (const { reason } of results) console.log(reason.code, reason.message);`;
  for (const setup of [
    'mock.timers.enable()',
    'setImmediate = Object.assign(() => {}, { clock: {} })',
  ]) {
    t.match(await runAfter(setup, code), /^(USAGE fake timers .*\n){9}$/);
  }
});

test('fake timers: a spy on the real timers is accepted', async (t) => {
  const code = 'await (await conclave.ActorSystem.start()).close()';
  await t.resolves(runAfter("mock.method(globalThis, 'setTimeout')", code));
});

test('package managers: no dependency has an install script', async (t) => {
  const packages = Object.entries<Record<string, boolean>>(read('package-lock.json').packages);
  t.same(
    packages.filter(([, it]) => it['hasInstallScript'] && !it['dev']),
    [],
  );
  t.match(readFileSync(join(ROOT, 'dist/actors/codec/msgpackr.cjs'), 'utf8'), /^MIT License/m);
});

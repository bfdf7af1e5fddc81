/** Runs the real npm scripts and compiler on a tiny project, whose other build steps are fakes. */
import { exec } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { t as file } from 'tap';
import { ROOT } from '../installation/forms.js';
import { firstOrRest, isSelected, repeatTest, scaledTest, test } from '../repeats.js';

file.setTimeout(0);
const UNTIMED = { timeout: 0 };

const cwd = fs.mkdtempSync(join(tmpdir(), 'conclave-build-'));
file.teardown(() => fs.rmSync(cwd, { recursive: true }));
const at = (path: string): string => join(cwd, path);
const jsonOf = (path: string) => JSON.parse(fs.readFileSync(join(ROOT, path), 'utf8'));
const { scripts } = jsonOf('package.json');

function write(path: string, text: string): void {
  fs.mkdirSync(dirname(at(path)), { recursive: true });
  fs.writeFileSync(at(path), text);
}

const OUTPUTS = {
  msgpackr: 'dist/actors/codec/msgpackr.cjs',
  'thread-modules': 'dist/thread-modules',
  page: 'dist/playground/index.html',
  bundles: 'dist/bundles/cli.cjs',
  lua: 'dist/lua/lua5.1.wasm',
  tap: 'dist/test/node_modules/tap/package.json',
};
for (const path of ['build', 'lint/check.mjs', 'package.json', 'test/tsconfig.json']) {
  fs.cpSync(join(ROOT, path), at(path), { recursive: true });
}
fs.mkdirSync(at('node_modules'));
fs.symlinkSync(join(ROOT, 'node_modules/typescript-7'), at('node_modules/typescript-7'));
// A test can run code inside a step, with an environment variable such as `IN_page`.
for (const [name, output] of Object.entries(OUTPUTS)) {
  const script = `import fs from 'node:fs';
    console.log('step ${name}');
    fs.cpSync('dist/machines/value.js', '${output}');
    eval(process.env['IN_${name}']);`;
  write(`build/${name}.mjs`, script);
}
const tsconfig = jsonOf('tsconfig.json');
Object.assign(tsconfig.compilerOptions, { types: [], lib: ['ES5'] });
write('tsconfig.json', JSON.stringify(tsconfig));
write(
  'src/cli/start.ts',
  `import { value } from '../../machines/value.js';
  declare const console: { log(it: unknown): void };
  console.log(value);`,
);

/** Every version of the file has the same old time. */
function save(value: string, more = ''): void {
  write('machines/value.ts', `export const value: number = ${value};${more}`);
  fs.utimesSync(at('machines/value.ts'), 1, 1);
}

function shell(command: string, env = {}) {
  return promisify(exec)(command, { cwd, env: { ...process.env, NODE_OPTIONS: '', ...env } });
}
const start = (env = {}) => shell(scripts.start, env);

test('a script builds after an edit and only then, with a clean stdout', UNTIMED, async (t) => {
  for (const value of ['1', '2']) {
    save(value);
    t.equal((await start()).stdout, `${value}\n`);
  }
  fs.utimesSync(at('machines/value.ts'), new Date(), new Date());
  for (const name of ['.#value.ts', 'value.ts~']) write(`machines/${name}`, 'a backup');
  t.same(await start(), { stdout: '2\n', stderr: '' });
});

test('npm start works in a deployment without sources or build scripts', UNTIMED, async (t) => {
  for (const path of ['dist', 'package.json']) {
    fs.cpSync(at(path), at(`deployed/${path}`), { recursive: true });
  }
  t.same(await shell(`cd deployed && ${scripts.start}`), { stdout: '2\n', stderr: '' });
});

scaledTest('every script that needs the build stops at a compile error', UNTIMED, async (t) => {
  save('"text"');
  const stderr = /^machines\/value\.ts\(1,14\): error TS2322.*\nThe build failed\.\n$/m;
  const names = Object.keys(scripts).filter((it) => !['clean', 'fix'].includes(it));
  for (const name of names)
    t.match(scripts[name], /^node (-e .*)?build\/(if-stale|hooks)\.mjs/, name);
  for (const name of names.filter((it) => isSelected(it, ['start']))) {
    await t.rejects(shell(scripts[name]), { code: 1, stdout: /^$/, stderr }, name);
  }
  save('2');
  t.equal((await start()).stdout, '2\n', 'the output of the failed build is replaced');
});

repeatTest('npm pack builds first, and leaves package.json unchanged', UNTIMED, async (t) => {
  save('"text"');
  await t.rejects(shell('npm pack --dry-run'), { message: /The build failed/ });
  t.same(JSON.parse(fs.readFileSync(at('package.json'), 'utf8')), jsonOf('package.json'));
  save('2');
  await start();
});

test('packing changes no file of the clone, even if it is interrupted', UNTIMED, async (t) => {
  const contents = () =>
    ['package.json', 'dist/machines/value.js'].map((it) => fs.readFileSync(at(it), 'utf8'));
  const before = contents();
  await shell(scripts.prepack);
  t.same(contents(), before);
  await shell('npm pack');
  t.same(contents(), before);
});

test('the package has source maps with their sources', UNTIMED, async (t) => {
  const { stdout } = await shell('tar xzOf *.tgz package/dist/machines/value.js.map');
  t.same(JSON.parse(stdout).sourcesContent, ['export const value: number = 2;']);
  t.notMatch((await shell('tar tzf *.tgz')).stdout, 'value.d.ts', 'no unreachable declaration');
});

repeatTest('npm install --global refuses a git URL, and gives the reason', UNTIMED, async (t) => {
  for (const path of ['build', 'src']) fs.cpSync(at(path), at(`git/${path}`), { recursive: true });
  write('git/package.json', JSON.stringify({ name: 'conclave', version: '1.0.0', scripts }));
  const commit = 'git -c user.name=Test -c user.email=test@example.com commit --no-gpg-sign -m a';
  await shell(`cd git && git init && git add . && ${commit}`);
  const installed = shell(
    'npm install -g --loglevel error --prefix global --offline "git+file://$PWD/git"',
  );
  await t.rejects(installed, { code: 1, stderr: /cannot be installed globally from a git URL/ });
});

test('only the scripts that need the tests build them', UNTIMED, async (t) => {
  t.notOk(fs.existsSync(at('dist/test')));
  write('test/a.ts', 'export const wrong: number = "text";');
  write(
    'src/tools/cli/lab/npm-script.ts',
    'declare const console: { log: unknown }; export const main = console.log;',
  );
  t.equal((await shell(scripts.lab)).stdout, 'lab\n');
  t.same(await shell(scripts.prepare), { stdout: '', stderr: '' });
  await t.rejects(shell(`${scripts.lab} --threads`), { code: 1, stderr: /test\/a\.ts.*TS2322/ });
  t.equal((await start()).stdout, '2\n', 'an error in a test stops no other script');
  fs.rmSync(at('test/a.ts'));
  for (const script of Object.values<string>(scripts)) t.notMatch(script, /mjs dist\/test/);
});

repeatTest(
  'the first build of the tests does not compile the product again',
  UNTIMED,
  async (t) => {
    fs.rmSync(at('dist'), { recursive: true });
    write('test/a.ts', "export { value } from '../machines/value.js';");
    await start();
    fs.utimesSync(at('dist/machines/value.js'), 1, 1);
    await shell(scripts.build);
    t.ok(fs.existsSync(at('dist/test/a.js')));
    t.equal(fs.statSync(at('dist/machines/value.js')).mtimeMs, 1000);
  },
);

repeatTest("an unchanged test is checked against the product's new types", UNTIMED, async (t) => {
  save('2', 'export type Old = 1;');
  write('test/a.ts', "export type { Old } from '../machines/value.js';");
  await shell(scripts.build);
  save('2');
  await start();
  await t.rejects(shell(scripts.build), { code: 1, stderr: /test\/a\.ts.*TS2305/ });
});

repeatTest('builds with and without the tests can alternate', UNTIMED, async (t) => {
  write('test/a.ts', 'export {};');
  await shell(scripts.prepare, { CONCLAVE_BUILD_TESTS: '1' });
  t.ok(fs.existsSync(at(OUTPUTS.tap)));
  save('3');
  t.equal((await start()).stdout, '3\n');
  save('2');
  await shell(scripts.build);
  t.same(await start(), { stdout: '2\n', stderr: '' });
  t.equal((await shell(scripts.build)).stderr, '');
});

test('the build follows added, renamed and deleted files', UNTIMED, async (t) => {
  const built = async (): Promise<string[]> => {
    t.notMatch(
      (await shell(scripts.build)).stderr,
      /step (page|bundles)/,
      'a test needs only the compiler',
    );
    return fs.readdirSync(at('dist/test')).filter((name) => name.endsWith('.js'));
  };
  write('test/a.ts', 'export {};');
  t.same(await built(), ['a.js']);
  fs.renameSync(at('test/a.ts'), at('test/b.ts'));
  t.same(await built(), ['b.js']);
  fs.rmSync(at('dist/test/b.js'));
  t.same(await built(), ['b.js']);
  fs.rmSync(at('test/b.ts'));
  t.same(await built(), []);
});

scaledTest(
  'undoing an edit after a failed or killed build restores the output',
  UNTIMED,
  async (t) => {
    for (const end of firstOrRest(["process.kill(process.ppid, 'SIGKILL')", 'process.exit(1)'])) {
      save('3');
      await t.rejects(start({ IN_bundles: end }));
      save('2');
      t.equal((await start()).stdout, '2\n');
      t.match(fs.readFileSync(at(OUTPUTS.bundles), 'utf8'), 'value = 2');
    }
  },
);

repeatTest('undoing an edit after a killed compiler restores the output', UNTIMED, async (t) => {
  fs.renameSync(at('node_modules'), at('packages'));
  const killed = `require('fs').writeFileSync('dist/machines/value.js', 'export const val');
    process.kill(process.pid, 'SIGKILL');`;
  write('node_modules/typescript-7/bin/tsc', killed);
  save('3');
  await t.rejects(start(), { code: 1, stderr: /The compiler did not finish/ });
  fs.rmSync(at('node_modules'), { recursive: true });
  fs.renameSync(at('packages'), at('node_modules'));
  save('2');
  t.equal((await start()).stdout, '2\n');
});

test('installing other packages makes the bundles out of date', UNTIMED, async (t) => {
  write('node_modules/.package-lock.json', 'newer versions');
  t.match((await start()).stderr, 'step bundles');
});

test('a deployment without the compiler or the sources keeps its build', UNTIMED, async (t) => {
  const hide = (path: string): void => {
    fs.renameSync(at(path), at(`.${path}`));
    t.teardown(() => fs.renameSync(at(`.${path}`), at(path)));
  };
  hide('node_modules');
  t.same(await start(), { stdout: '2\n', stderr: '' });
  hide('machines');
  await t.rejects(start(), { code: 1, stderr: /the compiler is not installed/ });
  hide('src');
  t.same(await start(), { stdout: '2\n', stderr: '' });
});

test('an edit that is made and undone during a build does not stay in it', UNTIMED, async (t) => {
  fs.rmSync(at(OUTPUTS.page));
  await start({
    IN_page: `const path = 'machines/value.ts';
      const original = fs.readFileSync(path);
      fs.writeFileSync(path, 'edited');
      fs.cpSync(path, '${OUTPUTS.page}');
      fs.writeFileSync(path, original);`,
  });
  await start();
  t.match(fs.readFileSync(at(OUTPUTS.page), 'utf8'), 'value = 2');
});

test("the program does not start if npm's shell ends during the build", UNTIMED, async (t) => {
  fs.rmSync(at(OUTPUTS.page));
  const script = 'node build/if-stale.mjs dist/src/cli/start.js';
  const env = {
    npm_lifecycle_script: script,
    // The step ends only when the shell is gone.
    IN_page: 'try { for (;;) process.kill(Number(process.env.SHELL_PID)); } catch {}',
  };
  const ended = shell(`SHELL_PID=$$ ${script}; exit`, env);
  t.match(await ended.catch((error) => error), { signal: 'SIGTERM', stdout: /^$/ });
});

test('two scripts at once share one build', UNTIMED, async (t) => {
  save('4');
  const [first, second] = await Promise.all([start(), start()]);
  t.equal(first.stdout + second.stdout, '4\n4\n');
  t.same((first.stderr + second.stderr).match(/step page/g), ['step page']);
});

test('unused code in a test fails the check, but not the build', UNTIMED, async (t) => {
  write('test/a.ts', 'const unused = 1; export {};');
  await shell(scripts.build);
  t.match(await shell(scripts.check).catch(({ stdout }) => stdout), /'unused' is declared but/);
  fs.rmSync(at('test/a.ts'));
});

repeatTest('unused code fails the check, but not the build', UNTIMED, async (t) => {
  const unused = `import { value as a, value as b } from './value.js';
    const c = (d: number) => 1; type E = 1; const { f, g } = { f: 1, g: 1 };`;
  save('5', unused);
  t.equal((await start()).stdout, '5\n');
  t.match(await shell(scripts.check).catch(({ stdout }) => stdout), /'c' is declared but/);
  save('6');
  await shell('node node_modules/typescript-7/bin/tsc');
  save('5', unused);
  t.equal((await start()).stdout, '5\n', 'a run of the compiler alone is noticed');
});

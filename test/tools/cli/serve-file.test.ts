import { mkdirSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { test } from 'tap';
import { coloursFor } from '../../../src/tools/cli/colours.js';
import { COMMANDS } from '../../../src/tools/cli/commands.js';
import { parseCommandLine } from '../../../src/tools/cli/program.js';
import type { ServeInvocation } from '../../../src/tools/cli/serve-options.js';
import { withFile } from '../../../src/tools/cli/serve-run.js';

const colours = coloursFor({ isTerminal: false, env: {}, isPlain: true });

test('serve: flags override the config file, including mutually exclusive options', (t) => {
  const config = join(t.testdir(), 'options.json');
  const merged = (file: object, line: string): ServeInvocation['values'] => {
    writeFileSync(config, JSON.stringify(file));
    const words = ['serve', '--config', config, ...line.split(' ').filter(Boolean)];
    const request = parseCommandLine(words, {
      specs: COMMANDS,
      version: '0',
      colours,
      columns: 80,
    });
    if (request.kind !== 'run') throw new Error('it is not run');
    return withFile(request.values as ServeInvocation['values'], request.given);
  };
  const page = { 'http-port': 1, 'allow-faults': true };
  const cases: readonly (readonly [object, string, object])[] = [
    [{ fsync: 'never', groups: 3 }, '', { fsync: 'never', groups: 3 }],
    [{ fsync: 'never', groups: 3 }, '--fsync always --groups 2', { fsync: 'always', groups: 2 }],
    [{ memory: true }, '--data d', { memory: false, data: 'd' }],
    [{ data: 'd' }, '--memory', { memory: true, data: undefined }],
    [page, '--no-http', { http: false, httpPort: undefined, allowFaults: false }],
    [{ 'no-http': true }, '--http-port 1', { http: true, httpPort: 1 }],
    [{ 'no-http': true }, '--http-socket s', { http: true, httpSocket: 's' }],
    [{ 'no-http': true }, '--allow-faults', { http: true, allowFaults: true }],
    [{ 'http-port': 1 }, '--http-socket s', { httpPort: undefined, httpSocket: 's' }],
    [{ 'http-socket': 's' }, '--http-port 1', { httpPort: 1, httpSocket: undefined }],
    [{ memory: true, data: 'd' }, '', { memory: true, data: 'd' }],
    [{ data: '~/d', 'http-socket': '~' }, '', { data: `${homedir()}/d`, httpSocket: homedir() }],
    [{ data: 'd/~/e', 'password-file': '~d' }, '', { data: 'd/~/e', passwordFile: '~d' }],
  ];
  for (const [file, line, values] of cases)
    t.match(merged(file, line), values, `${line} over a file`);
  for (const name of ['data', 'password-file', 'http-socket']) {
    const message = /control character: "C:\\temp"; in JSON write each backslash twice$/;
    t.throws(() => merged({ [name]: 'C:\temp' }, ''), { code: 'USAGE', message });
  }
  const before = process.cwd();
  t.teardown(() => process.chdir(before));
  process.chdir(t.testdirName);
  // Windows has no names with control characters.
  for (const data of process.platform === 'win32' ? ['~/old'] : ['~/old', 'C:\temp']) {
    mkdirSync(data, { recursive: true });
    t.match(merged({ data }, ''), { data }, 'a store that is there stays');
  }
  t.end();
});

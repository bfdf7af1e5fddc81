import { test } from 'tap';
import { conclave, START } from './child.js';
import { conclaveHere } from './in-process.js';

test('entry: help and version go to standard output and exit 0', async (t) => {
  const [help, version, nothing] = await Promise.all([
    conclave(['--help']),
    conclave(['--version']),
    conclave([]),
  ]);
  t.match(help, { code: 0, stderr: '', stdout: /^Usage: conclave \[command\] \[options\]/ });
  t.match(version, { code: 0, stderr: '', stdout: /^\d+\.\d+\.\d+(-dev)?\n$/ });
  t.same(nothing, help);
});

test('entry: wrong usage exits 2, says what to write, and shows no stack', async (t) => {
  const [text, json, verbose, started, demo] = await Promise.all([
    conclave(['nope', '--help']),
    conclave(['nope', '--json']),
    conclave(['nope', '--verbose']),
    conclave(['nope'], { entry: START }),
    conclave(['--port', '7000'], { entry: START }),
  ]);
  t.match(text, { code: 2, stdout: '', stderr: /^error: unknown command 'nope'; / });
  t.notMatch(text.stderr, /\n +at /);
  t.match(verbose.stderr, /\n +at /);
  t.match(json, { code: 2, stderr: /^error: unknown command 'nope'/ });
  t.match(JSON.parse(json.stdout), { error: { code: 'USAGE', message: /unknown command 'nope'/ } });
  t.same(started, text, 'npm start takes any command');
  t.match(demo.stderr, /--http-port need --keep/, 'the value of an option is not a command');
});

test('entry: a pipe that closes early is not an error', async (t) => {
  t.match(await conclave(['--help'], { closeStdout: true }), { code: 0, stderr: '' });
});

test('bench: lists the benchmarks, and rejects unknown names before measuring', async (t) => {
  const [list, json, name, option, value] = await Promise.all([
    conclave(['bench', '--list']),
    conclaveHere(['bench', '--list', '--json']),
    conclaveHere(['bench', 'elections']),
    conclaveHere(['bench', 'step', '--option', 'nope=1']),
    conclaveHere(['bench', 'reads', '--option', 'clients=7000']),
  ]);
  t.match(list, { code: 0, stderr: '', stdout: /^step +the cost of an event/m });
  t.match(JSON.parse(json.stdout), { benchmarks: { 0: { name: 'step' } } });
  t.match(name, {
    code: 2,
    stdout: '',
    stderr: /^error: there is no benchmark 'elections'; did you mean 'election'/,
  });
  t.match(option, { code: 2, stdout: '', stderr: /^error: there is no option 'nope' here/ });
  t.match(value, {
    code: 2,
    stdout: '',
    stderr: /^error: clients must be .* 1 to 4000 .*, not 7000/,
  });
});

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { coloursFor } from '../../../src/tools/cli/colours.js';
import { COMMANDS } from '../../../src/tools/cli/commands.js';
import { LISTED_COMMANDS, mainUses, nextSteps } from '../../../src/tools/cli/overview.js';
import { parseCommandLine } from '../../../src/tools/cli/program.js';
import { ROOT } from '../../docs/documents.js';

const colours = coloursFor({ isTerminal: false, env: {}, isPlain: true });
const parse = (line: string) =>
  parseCommandLine(line.split(' '), { specs: COMMANDS, version: '0', colours, columns: 80 });

function helpFor(line: string): string {
  const request = parse(line);
  return request.kind === 'text' ? request.text : '';
}

test('--help fits on one screen, starts with the main uses, and names every command', async (t) => {
  const help = helpFor('--help');
  const lines = help.split('\n');
  t.ok(lines.length <= 24 && lines.every((it) => it.length <= 80), help);
  t.match(
    help,
    /\n\nStart here:\n {2}conclave demo .*\n {2}conclave playground .*\n {2}conclave b/,
  );
  t.match(help, /statecharts:\n {2}run FILE .*\n {2}sim FILE .*\n {2}playground FILE /);
  for (const { name } of COMMANDS)
    t.match(help, new RegExp(`(^ {2}(conclave )?|^More.* )${name}\\b`, 'm'));
  t.equal(helpFor('help'), help);
});

test('help --all describes every command and the shared options', async (t) => {
  t.same([...LISTED_COMMANDS].sort(), COMMANDS.map(({ name }) => name).sort());
  const help = helpFor('help --all');
  for (const word of [...LISTED_COMMANDS, '--json', '-v, --version']) {
    t.match(help, new RegExp(`^ {2}(conclave )?${word}\\b.* {2}\\w+`, 'm'));
  }
  t.equal(helpFor('--help --all'), help);
});

test("the demo suggests the user's own actors", async (t) => {
  for (const from of ['clone', 'package'] as const) t.match(nextSteps(from), / run FILE .*actors/);
});

test('every suggested command exists', async (t) => {
  const { scripts } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  for (const line of [mainUses(), nextSteps('clone'), nextSteps('package')]
    .join('\n')
    .split('\n')) {
    const [, script, words = ''] =
      /npm run (\w+)|(?:conclave|npm start --) (.+?) {2}/.exec(line) ?? [];
    t.ok(script === undefined ? parse(words).kind === 'run' : script in scripts, line);
  }
});

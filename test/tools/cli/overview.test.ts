import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { coloursFor } from '../../../src/tools/cli/colours.js';
import { COMMANDS } from '../../../src/tools/cli/commands.js';
import { COMMAND_GROUPS, mainUses, nextSteps } from '../../../src/tools/cli/overview.js';
import { parseCommandLine } from '../../../src/tools/cli/program.js';
import { ROOT } from '../../docs/documents.js';

const colours = coloursFor({ isTerminal: false, env: {}, isPlain: true });
const parse = (line: string) =>
  parseCommandLine(line.split(' '), { specs: COMMANDS, version: '0', colours, columns: 80 });

test('--help starts with the main uses, and lists each command in one group', async (t) => {
  t.same(Object.values(COMMAND_GROUPS).flat().sort(), COMMANDS.map(({ name }) => name).sort());
  t.match(parse('--help'), {
    text: /Start here:\n {2}conclave demo .*Explore:\n {2}demo .*operate:\n {2}serve /s,
  });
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

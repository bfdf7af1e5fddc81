/** `conclave init`: writes a small TypeScript project that uses the running Conclave. */
import type { CommandHelp } from '../command.js';

export const init = {
  name: 'init',
  summary: 'create a TypeScript project with a system, a server and a test',
  usage: '<dir>',
  operands: { '<dir>': 'the folder of the project; it is created if it does not exist' },
  options: {},
  notes: [
    'The project has scripts to start, test, search and play its system, and to run it on three ' +
      'servers. If the folder already has one of the files, the command writes nothing.',
    'Conclave is not on npm, so the command packs the running version into vendor/. Commit ' +
      "that file with the project. To upgrade, put another tarball there, and run 'npm install " +
      "./vendor/FILE'. A plain 'npm install' ignores a replaced tarball of the same version.",
  ],
  examples: [{ line: 'init ../shop', does: 'create the project in ../shop' }],
} satisfies CommandHelp;

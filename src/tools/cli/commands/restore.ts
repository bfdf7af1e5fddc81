/** `conclave restore`: creates a data directory from a backup, or checks a backup. */
import type { CommandHelp, Invocation } from '../command.js';
import { text, toggle, type ValuesOf } from '../options.js';

const options = {
  data: text('--data <dir>', { text: 'the data directory to create; it must be empty or missing' }),
  verify: toggle('--verify', 'only check that the backup is complete and intact'),
};

export type RestoreInvocation = Invocation<ValuesOf<typeof options>>;

export const restore = {
  name: 'restore',
  summary: 'create a new cluster from a backup, or check a backup',
  usage: '[options] <file>',
  operands: { '<file>': "the result of 'conclave admin backup', or - for standard input" },
  options,
  notes: [
    'Stop all servers of the old cluster first. Restore on one server, give the others empty ' +
      'directories, and start them all as a new cluster. Restoring the same file on every server ' +
      'works too.',
    "A system's backup is a directory. Its copy starts on a single server or in a new cluster.",
    'A file is checked before anything is written. Standard input is checked while it is copied, ' +
      'and the copy is removed if it is corrupt.',
  ],
  examples: [
    { line: 'restore store.backup --data data', does: 'create the directory data' },
    { line: 'restore store.backup --verify', does: 'check the file' },
  ],
} satisfies CommandHelp;

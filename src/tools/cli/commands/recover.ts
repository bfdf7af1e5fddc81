/** `conclave recover`: starts over from one server's data after a majority is lost. */
import type { CommandHelp, Invocation } from '../command.js';
import { text, toggle, type ValuesOf } from '../options.js';

const options = {
  data: text('--data <dir>', { text: 'the data directory of a stopped server' }),
  yes: toggle('--yes', 'do not ask for confirmation; required without a terminal'),
  output: text('--output <file>', {
    text: 'write the data as a backup to this file, and leave the directory unchanged',
  }),
  stateMachine: text('--state-machine <file>', {
    text: 'for a directory of startReplicated: the module of the state machine',
  }),
  codeVersion: text('--code-version <name>', {
    text: 'the stored name of the code, which lets an edited module replay the log',
  }),
  certs: text('--certs <dir>', {
    text: 'the certificates for asking the other servers whether they run',
    shown: 'those that the server last used',
  }),
};

export type RecoverInvocation = Invocation<ValuesOf<typeof options>>;

export const recover = {
  name: 'recover',
  summary: "create a new cluster from one server's data, after a majority is lost",
  usage: '[options]',
  operands: {},
  options,
  notes: [
    'Use this only if most servers are lost for good: writes that did not reach this server are ' +
      'lost. Stop all servers, run this on one survivor, give the others empty directories, and ' +
      'start them all.',
    'The old files are kept in a folder of the data directory. The command refuses while another ' +
      'member answers. An old member that returns later stops as soon as it reaches this server.',
  ],
  examples: [
    { line: 'recover --data data', does: 'show what may be lost, and ask for confirmation' },
    { line: 'recover --data data --output data.backup', does: 'back up a stopped server' },
  ],
} satisfies CommandHelp;

/** `conclave admin`: changes a running server. */
import { ADMIN_VERBS } from '../../redis/admin-request.js';
import { defineCommand, type Invocation } from '../command.js';
import { integer, text, type ValuesOf } from '../options.js';

const options = {
  host: text('--host <host>', { text: 'where the server is', initial: '127.0.0.1' }),
  port: integer('--port <port>', {
    text: 'its Redis port, 1 to 65535; any of them, with --cluster',
    min: 1,
    max: 65_535,
    initial: 6380,
  }),
  passwordFile: text('--password-file <file>', {
    text: "a file whose first line is the password; not needed by the server's own OS user",
    initial: undefined,
    shown: 'no password',
  }),
};

export type AdminInvocation = Invocation<ValuesOf<typeof options>>;

const verbs = ADMIN_VERBS.map(({ verb, operands, text }) => {
  return `  ${`${verb} ${operands}`.padEnd(26)}${text}`;
});

export const admin = defineCommand({
  name: 'admin',
  summary: 'change a running server: its groups, their replicas, and which shards they have',
  usage: '[options] <verb> [words…]',
  operands: [
    { name: 'verb', text: 'what to do, see below', isRequired: true, isVariadic: false },
    { name: 'words', text: 'of the verb', isRequired: false, isVariadic: true },
  ],
  options,
  notes: [
    `Verbs:\n${verbs.join('\n')}`,
    'It ends when the change is complete, with exit code 0. The server serves meanwhile; only a ' +
      'shard that moves waits for a moment. Clients of Redis do the same with CONCLAVE.ADMIN.',
  ],
  examples: [
    { line: 'admin status', does: 'who leads, and who has which shard' },
    { line: 'admin join 3', does: 'another group, with its share of the shards' },
    { line: 'admin move 4,5 1', does: 'shards 4 and 5 to group 1' },
  ],
  run: async (invocation) => {
    const { runAdmin } = await import('../admin-run.js');
    return runAdmin(invocation);
  },
});

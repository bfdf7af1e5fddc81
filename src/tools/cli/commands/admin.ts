/** `conclave admin`: inspects or changes a running store or system. */

import { ADMIN_VERBS } from '../../../services/redis/admin/admin-request.js';
import type { CommandHelp, Invocation } from '../command.js';
import { port, text, toggle, type ValuesOf } from '../options.js';

const options = {
  data: text('--data <dir>', {
    text: 'reach the system that runs on this data directory, instead of a port',
  }),
  host: text('--host <host>', { text: "the server's host name or address", initial: '127.0.0.1' }),
  port: port('--port <port>', {
    text: "the server's --port; with --cluster, any of its ports",
    min: 1,
    initial: 6380,
  }),
  passwordFile: text('--password-file <file>', {
    text: "a file whose first line is the password; not needed by the server's own OS user",
    shown: 'no password',
  }),
  tls: toggle('--tls', "connect with TLS and verify the server's certificate"),
  cacert: text('--cacert <file>', {
    text: 'the certificate authorities to trust; implies --tls',
    shown: "Node's public authorities",
  }),
  cert: text('--cert <file>', { text: 'the client certificate; implies --tls' }),
  key: text('--key <file>', { text: 'the private key of --cert' }),
  sni: text('--sni <host>', {
    text: "the name that the server's certificate must have; implies --tls",
    shown: '--host',
  }),
};

export type AdminInvocation = Invocation<ValuesOf<typeof options>>;

const VERB_COLUMNS = 28;
/** Matches one line of a verb's description, so that the help fits in 80 columns. */
const DESCRIPTION_LINE = /\S.{0,51}(?= |$)/g;

const verbs = ADMIN_VERBS.map(({ verb, operands, text }) => {
  const description = text.match(DESCRIPTION_LINE)?.join(`\n${' '.repeat(VERB_COLUMNS)}`);
  return `${`  ${verb} ${operands}`.padEnd(VERB_COLUMNS)}${description}`;
});

export const admin = {
  name: 'admin',
  summary: 'inspect, back up or change a running store or system, and its servers',
  usage: '[options] <verb> [words…]',
  operands: { '<verb>': 'the command to run; see below', '[words...]': "the verb's arguments" },
  options,
  notes: [
    `Verbs:\n${verbs.join('\n')}`,
    'The command exits with 0 when the change is complete. The store keeps serving, but a moving ' +
      'shard pauses briefly. Redis clients can send the same verbs with CONCLAVE.ADMIN.',
    'A system has no shards, and on a single server takes only status, backup and stop. Its ' +
      'backup is a new directory, which the server writes.',
    'Ctrl-C does not cancel a change that has started. It is safe to repeat a change at any ' +
      'server, except add-replica without COUNT, which may add a second replica.',
    "'conclave restore' creates a new cluster from a backup. If most servers are lost for " +
      "good, no change can succeed: see 'conclave recover --help'.",
  ],
  examples: [
    { line: 'admin status', does: 'show leaders and shard assignments' },
    { line: 'admin backup store.backup', does: 'back up the store while it serves' },
    { line: 'admin --data data status', does: 'show the actors of a running system' },
    { line: 'admin join 3', does: 'add group 3 and rebalance the shards' },
    { line: 'admin move 4,5 1', does: 'move shards 4 and 5 to group 1' },
  ],
} satisfies CommandHelp;

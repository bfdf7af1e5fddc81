/** `conclave cert`: creates the TLS certificates that servers use to authenticate each other. */
import type { CommandHelp, Invocation } from '../command.js';
import { integer, text, type ValuesOf } from '../options.js';

const options = {
  dir: text('--dir <folder>', {
    text: 'the folder of the certificate authority (CA)',
    initial: 'certs',
  }),
  days: integer('--days <n>', {
    text: 'validity period in days, 1 to 36500',
    min: 1,
    max: 36_500,
    shown: '3650 for a CA, 365 for a server',
  }),
};

export type CertInvocation = Invocation<ValuesOf<typeof options>>;

export const cert = {
  name: 'cert',
  summary: 'create the TLS certificates that servers use to authenticate each other',
  usage: '[options] ca | server <host…>',
  operands: {
    '<what>': 'ca: create a certificate authority; server: create a server certificate',
    '[hosts...]': 'the host names and IP addresses at which other servers reach this server',
  },
  options,
  notes: [
    'Create one CA for the whole cluster. Keep ca.key secret, because anyone who has it can add ' +
      "servers. Copy only a server's own folder to its machine.",
    'To renew a server certificate, run the same command again and copy the folder. A running ' +
      'server uses the new files for new connections.',
  ],
  examples: [
    { line: 'cert ca', does: 'create certs/ca.crt and certs/ca.key' },
    { line: 'cert server a.example 10.0.0.7', does: 'create the folder certs/a.example' },
  ],
} satisfies CommandHelp;

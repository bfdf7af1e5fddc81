/** `conclave cert`: creates and rotates the TLS certificates of servers and clients. */
import type { CommandHelp, Invocation } from '../command.js';
import { integer, text, type ValuesOf } from '../options.js';

const options = {
  dir: text('--dir <folder>', {
    text: 'the folder of the certificate authority (CA)',
    initial: 'certs',
  }),
  days: integer('--days <n>', {
    text: 'validity period in days',
    min: 1,
    max: 36_500,
    shown: '3650 for a CA, 365 for a server or client',
  }),
};

export type CertInvocation = Invocation<ValuesOf<typeof options>>;

export const cert = {
  name: 'cert',
  summary: 'create and rotate the TLS certificates of servers and clients',
  usage: '[options] ca|server <host…>|client|app <name>|rotate <step>',
  operands: {
    '<what>': 'ca, server, client or app: create that certificate; rotate: replace the CA',
    '[words...]': "a server's host names and IP addresses, a client's name, or a step",
  },
  options,
  notes: [
    'Create one CA for the whole cluster. Keep ca.key secret, because anyone who has it can add ' +
      "servers. Copy only a server's own folder to its machine.",
    "'client' is for Redis clients. 'app' is for connectDurable and connectStore, and allows no " +
      'admin commands.',
    'To renew a certificate, run the same command again and copy the folder. A running server ' +
      'uses the new files for new connections. An existing key is never overwritten: delete it ' +
      'first to get a new one.',
    'A rotation has three steps. start adds a new CA to every ca.crt, reissue signs every ' +
      'certificate with it, and finish removes the old CA. Copy the folders after each step.',
  ],
  examples: [
    { line: 'cert ca', does: 'create certs/ca.crt and certs/ca.key' },
    { line: 'cert server a.example 10.0.0.7', does: 'create the folder certs/a.example' },
    { line: 'cert client app', does: 'create the folder certs/clients/app' },
    { line: 'cert app shop', does: 'create the folder certs/apps/shop' },
    { line: 'cert rotate start', does: 'begin to replace the CA' },
  ],
} satisfies CommandHelp;

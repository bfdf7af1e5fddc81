/** `conclave serve`: runs a server for Redis clients, clerks, durable statecharts or a system. */
import type { CommandHelp } from '../command.js';
import { serveOptions as options } from '../serve-options.js';

export const serve = {
  name: 'serve',
  summary: 'run a server for a system, Redis clients, key/value clients or durable statecharts',
  usage: '[options]',
  operands: {},
  options,
  notes: [
    'When the store accepts writes, the server prints: ready resp=HOST:PORT http=ADDRESS. SIGINT ' +
      'and SIGTERM stop it cleanly, with exit code 0. An existing data directory keeps its ' +
      'groups, replicas and shards. After a crash, just start the server again.',
    'The http address opens the live visualizer on this machine. Keep it secret: its token gives ' +
      'access to all data and, with --allow-faults, to fault injection.',
    'With --store or --durable, clients connect to the peer port, and the server loads none of ' +
      "their code. --port then serves only 'conclave admin', for this OS user on this machine. " +
      'The server prints: ready store=HOST:PORT admin=HOST:PORT, or durable= instead of store=. ' +
      'Its visualizer starts only with --http-port, --http-socket or --allow-faults.',
    'With --system, the server runs the actors of a module, alone or with --join, and callers ' +
      'use connectSystem. It prints: ready system=HOST:PORT admin=HOST:PORT. It has no ' +
      'visualizer.',
    'With --store, --durable or --system, --memory uses a temporary directory, which the server ' +
      'deletes when it stops. --peer-port 0 then picks a free port.',
    'Options on the command line override those in the --config file.',
  ],
  examples: [
    {
      line: 'serve',
      does: 'three replicas in ./conclave-data; connect with redis-cli -p 6380',
    },
    { line: 'serve --allow-faults', does: 'allow fault injection from the visualizer' },
    { line: 'serve --store', does: "a key/value store; try it with 'conclave kv'" },
    { line: 'serve --durable', does: 'store durable statecharts; clients connect to port 6370' },
    { line: 'serve --system shop.ts --data data', does: 'run a system; callers use port 6370' },
    { line: 'serve --memory --port 0', does: 'for tests: any free port, no files' },
    { line: 'serve --store --memory --port 0 --peer-port 0', does: 'the same for --store' },
    { line: 'serve --cluster --port 7000', does: 'Redis Cluster mode, on ports 7000 and 7001' },
    {
      line: 'serve --host 0.0.0.0 --password-file secret.txt --tls --certs certs',
      does: 'accept remote clients',
    },
  ],
} satisfies CommandHelp;

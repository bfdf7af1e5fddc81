/** `conclave demo`: runs every part of the system once on real input. `npm start` runs this. */

import type { CommandHelp } from '../command.js';
import { port, toggle } from '../options.js';

export const demo = {
  name: 'demo',
  summary: 'run Raft, the sharded store and MapReduce under faults, and check the results',
  usage: '[options]',
  operands: {},
  options: {
    keep: toggle(
      '--keep',
      'keep the Redis server and the visualizer running afterwards, until Ctrl-C',
    ),
    port: port('--port <port>', {
      text: 'with --keep: the Redis server port; 0 picks a free port',
      shown: '6380, or a free port',
    }),
    httpPort: port('--http-port <port>', {
      text: 'with --keep: the visualizer port; on 127.0.0.1 only; 0 picks a free port',
      shown: '8080, or a free port',
    }),
  },
  notes: [
    'The demo starts five Raft nodes, kills their leader and waits for a new one. It then ' +
      'starts a sharded store with two replica groups and keeps clients running against it. ' +
      'Meanwhile MapReduce builds an inverted index of the documentation of the installed ' +
      'packages. During the job, the demo kills a worker and a Raft leader, and moves a shard. ' +
      'It then compares the index byte for byte with a sequential run, writes the index to ' +
      'the store, reads it back, and checks the client history for linearizability. Finally it ' +
      'runs a system of actors on three processes, and kills the active one while an order waits ' +
      'for its payment. It removes its files when it exits.',
  ],
  examples: [
    { line: 'demo', does: 'run the demo (same as npm start)' },
    { line: 'demo --json', does: 'print the results as one JSON document' },
    { line: 'demo --keep', does: 'keep the store running, to try it with redis-cli' },
  ],
} satisfies CommandHelp;

/** `conclave run`: runs a user's system on worker threads, with the live visualizer. */

import type { CommandHelp, Invocation } from '../command.js';
import { choiceOfTwo, integer, port, seconds, text, toggle, type ValuesOf } from '../options.js';
import { serve } from './serve.js';

const options = {
  data: text('--data <dir>', {
    text: 'the data directory of the persistent actors',
    shown: 'a temporary one, removed at exit',
  }),
  durationSeconds: seconds('--duration <seconds>', {
    text: 'stop after this time',
    min: 0,
    max: 86_400,
    shown: 'no limit',
  }),
  keep: choiceOfTwo('keep', {
    text: 'keep running after all actors have finished, until Ctrl-C',
    shown: 'on with a terminal and the visualizer',
  }),
  threads: integer('--threads <n>', {
    text: 'the number of threads that the families share',
    min: 1,
    max: 256,
    shown: 'half the cores, at most 8',
  }),
  shareThreads: toggle('--share-threads', 'run the named actors on those threads too'),
  httpPort: port('--http-port <port>', {
    text: 'the port of the visualizer; on 127.0.0.1 only; 0 picks a free port',
    shown: '8080, or a free port',
  }),
  http: serve.options.http,
  open: choiceOfTwo('open', { text: 'open a browser', shown: 'on with a terminal and a display' }),
};

export type RunInvocation = Invocation<ValuesOf<typeof options>>;

export const run = {
  name: 'run',
  summary: 'run your own statecharts as actors on threads, and watch them live',
  usage: '<file> [options]',
  operands: { '<file>': 'a .ts or .js file that exports the result of defineSystem' },
  options,
  notes: [
    'Each named actor runs on its own thread, with real timers, disks and invokes. The ' +
      "module's checks and stubs are not used; 'conclave sim' uses them. The visualizer can " +
      'inject faults, and shows the recent past, even if you open it later.',
    'The command prints state changes and emitted events: up to 200 of each at once, and then 20 ' +
      'per second. It counts the rest, and prints the last state of each actor when it stops. ' +
      'With --json, each line is a JSON document.',
    'Without a terminal, the command exits with 0 when all actors are in a final state, and with ' +
      '1 when an actor has thrown six times in a minute. Other systems, including all with a ' +
      'family, run until a signal or --duration stops them. The actors then have 2 s to finish ' +
      'the messages in flight.',
  ],
  examples: [
    { line: 'run ./commit.ts', does: 'run the actors, and open the visualizer' },
    { line: 'run ./commit.ts --data ./data', does: 'continue from the stored state' },
    { line: 'run ./commit.ts --no-http --duration 5', does: 'run for at most five seconds' },
  ],
} satisfies CommandHelp;

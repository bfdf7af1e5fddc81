/** `conclave viz`: serves or exports the visualizer. */

import type { CommandHelp, Invocation } from '../command.js';
import { choiceOfTwo, integer, port, text, type ValuesOf } from '../options.js';

const options = {
  scenario: text('--scenario <name>', {
    text: 'the simulator scenario to run in the browser, with faults chosen by the seed',
    shown: 'raft-lab, which has no faults',
  }),
  seed: integer('--seed <n>', {
    text: 'the seed of the run',
    min: 0,
    max: Number.MAX_SAFE_INTEGER,
    shown: '7',
  }),
  live: text('--live <url>', {
    text: 'open the visualizer of a running server, at the http address that serve printed',
  }),
  replay: text('--replay <file>', {
    text: 'show a trace saved by sim --trace or by the visualizer',
  }),
  export: text('--export <file>', {
    text: 'write the visualizer to a self-contained HTML file and exit',
  }),
  port: port('--port <p>', {
    text: 'the port to listen on; on 127.0.0.1 only; 0 picks a free port',
    initial: 8090,
  }),
  open: choiceOfTwo('open', {
    text: 'open a browser',
    shown: 'on if there is a display',
  }),
};

export type VizInvocation = Invocation<ValuesOf<typeof options>>;

export const viz = {
  name: 'viz',
  summary: 'send events to one XState machine, or step through a cluster, in a browser',
  usage: '[file…] [options]',
  operands: { '[file...]': 'files with machines to play, or a folder to search; reloads on save' },
  options,
  notes: [
    'The simulator runs in the browser. This command only serves the HTML file, until you ' +
      'press Ctrl-C. The file that --export writes needs no server: open it from disk or put ' +
      'it on any web host.',
  ],
  examples: [
    { line: 'viz', does: 'explore five Raft nodes and examples from the papers' },
    { line: 'viz ./order.ts', does: 'play the XState 5 machines of a file' },
    { line: 'viz src/', does: 'list the files that create a machine, and play one' },
    { line: 'viz --scenario kv --seed 17', does: 'show one seed with its faults' },
    { line: "viz --live 'http://127.0.0.1:8080/#t=…'", does: 'watch a running server' },
    { line: 'viz --export raft.html', does: 'save the visualizer as one file' },
    { line: 'viz --replay run.jsonl', does: 'show a trace written by sim --trace' },
  ],
} satisfies CommandHelp;

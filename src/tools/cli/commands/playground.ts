/** `conclave playground`: serves the visualizer, and reloads it when a source is saved. */

import type { CommandHelp, Invocation } from '../command.js';
import type { ValuesOf } from '../options.js';
import { viz } from './viz.js';

const { scenario, seed, port, open } = viz.options;
const options = { scenario, seed, port, open };

export type PlaygroundInvocation = Invocation<ValuesOf<typeof options>>;

export const playground = {
  name: 'playground',
  summary: 'simulate a cluster in the browser, and reload it when you edit the code',
  usage: '[file] [options]',
  operands: { '[file]': "your own Raft: a Go folder, or a .ts or .js file from 'lab init'" },
  options,
  notes: [
    'In a clone of Conclave, each save in machines/, actors/ or src/ reloads the page, which ' +
      'then replays the same seed and actions. An installed package has no sources, so its ' +
      'page reloads only with your own file.',
    "After each save, the page also runs the tests and the search of 'conclave lab 3', and " +
      'offers the shortest failure.',
  ],
  examples: [
    { line: 'playground', does: 'explore five Raft nodes while you edit machines/raft/' },
    { line: 'playground ./raft.ts', does: 'watch your own Raft, and search it for bugs' },
    { line: 'playground ./src/raft', does: 'do the same with your Raft in Go' },
    { line: 'playground --scenario kv --seed 17', does: 'try your edits on one seed' },
  ],
} satisfies CommandHelp;

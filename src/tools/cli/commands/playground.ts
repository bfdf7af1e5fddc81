/** `conclave playground`: serves the visualizer, and reloads it when a source is saved. */

import type { CommandHelp, Invocation } from '../command.js';
import type { ValuesOf } from '../options.js';
import { viz } from './viz.js';

const { scenario, seed, port, open } = viz.options;
const options = { scenario, seed, port, open };

export type PlaygroundInvocation = Invocation<ValuesOf<typeof options>>;

export const playground = {
  name: 'playground',
  summary: 'step through your own actors, or a Raft, in a browser; reload on each edit',
  usage: '[file] [options]',
  operands: {
    '[file]': "a module of defineSystem, or your own Raft: a Go folder, or a file from 'lab init'",
  },
  options,
  notes: [
    'In a clone of Conclave, each save in machines/, actors/ or src/ reloads the page, which ' +
      'then replays the same seed and actions. An installed package has no sources, so its ' +
      'page reloads only with your own file.',
    'After each save, the playground searches for bugs and offers the shortest failure. For a ' +
      "system it runs 'conclave sim', and for a Raft the tests and the search of 'conclave lab 3'.",
    "In the browser, a system's stubs replace its invokes, and stand-ins that do nothing replace " +
      "Node.js's modules. The search runs the module in Node.js, with its real imports.",
  ],
  examples: [
    { line: 'playground', does: 'explore five Raft nodes while you edit machines/raft/' },
    { line: 'playground ./commit.ts', does: 'step through your own actors, and inject faults' },
    { line: 'playground ./raft.ts', does: 'watch your own Raft, and search it for bugs' },
    { line: 'playground ./src/raft', does: 'do the same with your Raft in Go' },
    { line: 'playground --scenario kv --seed 17', does: 'try your edits on one seed' },
  ],
} satisfies CommandHelp;

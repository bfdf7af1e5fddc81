/** `conclave charts`: exports the statecharts as diagrams or documents. */
import type { CommandHelp, Invocation } from '../command.js';
import { oneOf, text, toggle, type ValuesOf } from '../options.js';

const options = {
  list: toggle('--list', 'list the charts'),
  format: oneOf('--format <format>', {
    text: 'svg, mermaid, scxml, json (for XState createMachine and Stately) or dot',
    words: ['svg', 'mermaid', 'scxml', 'json', 'dot'],
    initial: 'svg',
  }),
  out: text('--out <dir>', {
    text: 'output directory; without it, a single named chart goes to standard output',
    initial: undefined,
    shown: './charts',
  }),
};

export type ChartsInvocation = Invocation<ValuesOf<typeof options>>;

export const charts = {
  name: 'charts',
  summary: 'draw the statecharts from the XState machines that the system runs',
  usage: '[name…] [options]',
  operands: [
    {
      name: 'name',
      text: 'the charts to draw (default: all)',
      isRequired: false,
      isVariadic: true,
    },
  ],
  options,
  notes: [
    'Files are named after their charts: raft.svg, raft.mmd, raft.scxml, raft.json, raft.dot.',
  ],
  examples: [
    { line: 'charts', does: 'draw every chart into ./charts' },
    { line: 'charts raft --format mermaid', does: 'print one chart as Mermaid text' },
    { line: 'charts --list', does: 'list the charts' },
  ],
} satisfies CommandHelp;

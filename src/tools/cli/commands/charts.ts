/** `conclave charts`: exports the statecharts as diagrams or documents. */
import type { CommandHelp, Invocation } from '../command.js';
import { choiceOfTwo, oneOf, port, text, toggle, type ValuesOf } from '../options.js';

const options = {
  list: toggle('--list', 'list the charts'),
  format: oneOf('--format <format>', {
    text: 'svg, html (one gallery), mermaid, scxml, json (for XState and Stately) or dot',
    words: ['svg', 'html', 'mermaid', 'scxml', 'json', 'dot'],
    initial: 'svg',
  }),
  view: oneOf('--view <view>', {
    text: 'for svg: overview, expanded (no collapsed states) or full (guards and actions)',
    words: ['overview', 'expanded', 'full'],
    shown: 'overview',
  }),
  out: text('--out <dir>', {
    text: 'output directory; without it, a single named chart goes to standard output',
    shown: './charts',
  }),
  watch: toggle('--watch', 'serve a page that redraws the files after each save'),
  port: port('--port <p>', {
    text: 'for --watch: the port to listen on; on 127.0.0.1 only; 0 picks a free port',
    initial: 0,
  }),
  open: choiceOfTwo('open', {
    text: 'for --watch: open a browser',
    shown: 'on if there is a display',
  }),
};

export type ChartsInvocation = Invocation<ValuesOf<typeof options>>;

export const charts = {
  name: 'charts',
  summary: "draw your own XState machines, or Conclave's, as diagrams",
  usage: '[name…] [options]',
  operands: {
    '[name...]': 'built-in charts, or .js, .ts, .vue or .json files (default: all built-in charts)',
  },
  options,
  notes: [
    'Files are named after their charts: raft.svg, raft.mmd, raft.scxml, raft.json, raft.dot.',
    'The gallery is index.html. The machines of a module are always written to files.',
    "With html, your own machines can be played, so the page contains their modules' code.",
  ],
  examples: [
    { line: 'charts', does: 'draw every chart into ./charts' },
    { line: 'charts --format html', does: 'write one page with all charts' },
    { line: 'charts ./order.js', does: 'draw the XState 5 machines of a file' },
    { line: 'charts ./order.ts --watch', does: 'redraw them in a browser after each save' },
    { line: 'charts raft --format mermaid', does: 'print one chart as Mermaid text' },
    { line: 'charts --list', does: 'list the charts' },
  ],
} satisfies CommandHelp;

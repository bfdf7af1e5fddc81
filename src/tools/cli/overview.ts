/** The text of `conclave --help`, and the commands that the demo suggests to a new user. */
import type { Colours } from './colours.js';
import { hanging } from './hanging.js';

type Row = readonly [words: string, does: string];

const USES = {
  demo: 'run a cluster that survives failures',
  playground: 'see the statecharts, live in a browser',
  'bench --overview': 'benchmark throughput and election time',
};

interface CommandGroup {
  readonly heading: string;
  /** The rows of the first screen. Each starts with the name of a command. */
  readonly main: Readonly<Record<string, string>>;
  /** The commands that the first screen only names. */
  readonly others: readonly string[];
}

const GROUPS: readonly CommandGroup[] = [
  {
    heading: 'Run and draw your own statecharts:',
    main: {
      'run FILE': 'run them as actors on threads, and watch them live',
      'sim FILE': 'search them for bugs under faults, and explain one',
      'playground FILE': 'step through them and inject faults, in a browser',
      'charts FILE': 'draw them as diagrams',
      'init DIR': 'create a project with a system, a server and a test',
    },
    others: ['viz'],
  },
  {
    heading: 'Test your Raft:',
    main: { 'lab 3 FILE': 'run the tests of MIT 6.5840 on a Raft in Go or TypeScript' },
    others: [],
  },
  {
    heading: 'Run a store or a job:',
    main: {
      serve: 'run a replicated key/value server for Redis clients',
      mapreduce: 'run a MapReduce job over files',
    },
    others: ['admin', 'kv', 'instances', 'restore', 'recover', 'cert'],
  },
  { heading: 'Check a run or a history:', main: {}, others: ['replay', 'check', 'proof'] },
];

/** The names of the commands that the help lists. */
export const LISTED_COMMANDS: ReadonlySet<string> = new Set(
  [Object.keys(USES), ...GROUPS.map(wordsOf)].flat().map(commandOf),
);

/** The options of all commands. None of them takes a value. */
export const SHARED_OPTIONS = [
  ['--json', 'print only one JSON document on standard output (default: off)'],
  ['--quiet', 'print only results and errors (default: off)'],
  ['--verbose', 'log more, and show stack traces for errors (default: off)'],
  ['--no-color', 'disable colours, like NO_COLOR (default: colours on a terminal)'],
] as const;

export const VERSION_OPTION = ['-v, --version', 'print the version'] as const;
export const HELP_OPTION = ['-h, --help', 'print this help'] as const;

export interface HelpStyle {
  readonly colours: Colours;
  /** Width of the help, in columns. */
  readonly columns: number;
}

/** The text of `conclave --help`. It fits on a terminal of 80 × 24. */
export function firstScreen(style: HelpStyle): string {
  const groups = GROUPS.map(({ heading, main }) => ({ heading, rows: Object.entries(main) }));
  const others = GROUPS.flatMap((it) => it.others).join(', ');
  return helpText(style, groups, [
    hanging('More: ', others, style.columns),
    "See 'conclave help --all' for all commands, and '<command> --help' for options.",
  ]);
}

/** The text of `conclave help --all`. */
export function fullHelp(
  style: HelpStyle,
  specs: readonly { readonly name: string; readonly summary: string }[],
): string {
  const rowOf = (words: string): Row => {
    return [words, specs.find(({ name }) => name === commandOf(words))?.summary ?? ''];
  };
  const groups = GROUPS.map((it) => ({ heading: it.heading, rows: wordsOf(it).map(rowOf) }));
  const options = { heading: 'Options:', rows: [...SHARED_OPTIONS, VERSION_OPTION, HELP_OPTION] };
  return helpText(
    style,
    [...groups, options],
    ["'conclave <command> --help' shows the options of a command."],
  );
}

function helpText(
  { colours, columns }: HelpStyle,
  sections: readonly { readonly heading: string; readonly rows: readonly Row[] }[],
  footer: readonly string[],
): string {
  const width = widthOf(sections.flatMap(({ rows }) => rows));
  const line = ([words, does]: Row): string => hanging(`  ${words.padEnd(width)}  `, does, columns);
  return [
    `${colours.bold('Usage:')} conclave [command] [options]\n` +
      hanging(
        '',
        'Raft, a key/value store and MapReduce, built from actors and statecharts.',
        columns,
      ),
    `${colours.bold('Start here:')}\n${mainUses()}`,
    ...sections
      .filter(({ rows }) => rows.length > 0)
      .map(({ heading, rows }) => [colours.bold(heading), ...rows.map(line)].join('\n')),
    footer.join('\n'),
  ].join('\n\n');
}

/** Returns the three main uses, one per line. */
export function mainUses(): string {
  return commandList(Object.entries(USES).map(([words, does]) => [`conclave ${words}`, does]));
}

/** Returns what to try after the demo. Only a clone has the npm scripts. */
export function nextSteps(from: 'clone' | 'package'): string {
  const serve = 'run a Redis-compatible server';
  const run = 'run your own actors; the README shows how';
  if (from === 'package') {
    return commandList([
      ['conclave playground', USES.playground],
      ['conclave run FILE', run],
      ['conclave bench --overview', USES['bench --overview']],
      ['conclave serve', serve],
    ]);
  }
  return commandList([
    ['npm run playground', 'watch Raft in a browser; edit it, and see it break'],
    ['npm start -- run FILE', run],
    ['npm run lab 3A', "run the course's tests of leader election"],
    ['npm run bench', USES['bench --overview']],
    ['npm start -- serve', serve],
  ]);
}

function commandList(rows: readonly Row[]): string {
  return rows.map(([words, does]) => `  ${words.padEnd(widthOf(rows))}  ${does}`).join('\n');
}

function widthOf(rows: readonly Row[]): number {
  return Math.max(...rows.map(([words]) => words.length));
}

function wordsOf({ main, others }: CommandGroup): string[] {
  return [...Object.keys(main), ...others];
}

function commandOf(words: string): string {
  return words.split(' ')[0] as string;
}

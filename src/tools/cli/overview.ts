/** The text of `conclave --help`, and the commands that the demo suggests to a new user. */

const USES = {
  demo: 'run a cluster that survives failures',
  playground: 'see the statecharts, live in a browser',
  'bench --overview': 'benchmark throughput and election time',
};

export const COMMAND_GROUPS: Readonly<Record<string, readonly string[]>> = {
  'Explore:': ['demo', 'playground', 'lab', 'viz', 'charts'],
  'Run and operate:': [
    'serve',
    'mapreduce',
    'run',
    'admin',
    'kv',
    'instances',
    'restore',
    'recover',
    'cert',
  ],
  'Test and measure:': ['sim', 'replay', 'check', 'proof', 'bench'],
};

/** The options of all commands. None of them takes a value. */
export const SHARED_OPTIONS = [
  ['--json', 'print only one JSON document on standard output (default: off)'],
  ['--quiet', 'print only results and errors (default: off)'],
  ['--verbose', 'log more, and show stack traces for errors (default: off)'],
  ['--no-color', 'disable colours, like NO_COLOR (default: colours on a terminal)'],
] as const;

/** Returns the three main uses, one per line. */
export function mainUses(): string {
  return commandList(Object.entries(USES).map(([words, does]) => [`conclave ${words}`, does]));
}

/** Returns what to try after the demo. Only a clone has the npm scripts. */
export function nextSteps(from: 'clone' | 'package'): string {
  const serve = 'run a Redis-compatible server';
  const keep = "watch this demo's threads live in a browser";
  if (from === 'package') {
    return commandList([
      ['conclave demo --keep', keep],
      ['conclave playground', USES.playground],
      ['conclave bench --overview', USES['bench --overview']],
      ['conclave serve', serve],
    ]);
  }
  return commandList([
    ['npm start -- demo --keep', keep],
    ['npm run playground', 'watch Raft in a browser; edit it, and see it break'],
    ['npm run lab 3A', "run the course's tests of leader election"],
    ['npm run bench', USES['bench --overview']],
    ['npm start -- serve', serve],
  ]);
}

function commandList(rows: readonly (readonly [command: string, does: string])[]): string {
  const width = Math.max(...rows.map(([command]) => command.length));
  return rows.map(([command, does]) => `  ${command.padEnd(width)}  ${does}`).join('\n');
}

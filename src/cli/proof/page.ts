/** The page of proof as Markdown: the figures, then what they are made of and what is missing. */
import { SCENARIOS } from '../../sim/index.js';
import { INVARIANTS, invariantIdOf } from '../../sim/invariants.js';
import { byFolder, describeWay, placeOf } from '../coverage-text.js';
import { hanging } from '../hanging.js';
import { formatCount, formatDuration, plural } from '../quantities.js';
import type { ScenarioRuns } from '../seed-runs.js';
import { type Kill, ZOO_SEEDS } from '../sim-zoo.js';
import type { Batch, Draw, Evidence, Mutants } from './evidence.js';
import { NOT_SIMULATED } from './not-simulated.js';

const COLUMNS = 100;
const HOUR = 3600;

type Row = readonly (string | number)[];

export function proofPage(evidence: Evidence): string {
  const parts = [
    head(evidence),
    summary(evidence),
    failures(evidence),
    runs(evidence),
    invariants(evidence),
    zoo(evidence),
    mutants(evidence.mutants),
    coverage(evidence),
    notSimulated(),
    METHOD,
  ];
  return `${parts.filter((part) => part !== '').join('\n\n')}\n`;
}

function head({ origin }: Evidence): string {
  const { version, commit, date, node, cpu, cores, system } = origin;
  const what = commit === null ? `version ${version}` : `version ${version}, commit \`${commit}\``;
  return [
    '# What the simulator proves',
    '',
    paragraph(
      'Conclave runs the same actors on worker threads and in a deterministic simulator, where a',
      'seed is a run: its faults, its clocks, its order of events. This page says what that has',
      'shown of this code, what it cannot show, and how to get every figure again.',
    ),
    '',
    paragraph(`Made ${date} on ${what}; Node.js ${node}, ${cores} × ${cpu}, ${system}.`),
  ].join('\n');
}

function summary(evidence: Evidence): string {
  const { zoo: kills, coverage: covered, mutants: wrong } = evidence;
  const { scenarios, failures: failed } = evidence.runs;
  const { litWays, ways, code: pieces } = covered.report;
  const total = sumOf(scenarios);
  const caught = kills.filter(({ seed }) => seed !== null);
  const share = (part: number, of: number): string => {
    return `${formatCount(part)} of ${formatCount(of)} (${percent(part, of)})`;
  };
  const rows: Row[] = [
    ['Seeds run', `${formatCount(total.seeds)}, ${plural(failed.length, 'failure')}`],
    ['Faults in each', `${faultsOf(evidence.runs.batches)} s, then time to recover`],
    ['Speed', `${speedOf(total)} seeds an hour and core, ${ratioOf(total)} times real time`],
    [
      'Virtual time',
      total.simSeconds < HOUR
        ? formatDuration(total.simSeconds * 1000)
        : `${Math.round(total.simSeconds / HOUR)} h`,
    ],
    ['Invariants', `${INVARIANTS.size}, those of safety after every event`],
    ['Known bugs caught', share(caught.length, kills.length)],
    [
      wrong ? `Mutants caught, drawn by seed ${wrong.seed}` : 'Mutants caught',
      wrong ? share(wrong.caught, wrong.total) : 'not measured',
    ],
    ...(wrong?.others ?? []).map((it) => {
      return [`Mutants caught, drawn by seed ${it.seed}`, share(it.caught, it.total)];
    }),
    ['Transitions and guards covered', share(litWays, ways)],
    ['Pieces of code that no seed ran', pieces.filter(({ reason }) => reason === null).length],
  ];
  return table(['', ''], rows);
}

function faultsOf(batches: readonly Batch[]): string {
  const seconds = new Set(batches.flatMap(({ durationSeconds }) => durationSeconds ?? []));
  return [...seconds].sort((a, b) => a - b).join(' or ') || '?';
}

function failures({ runs: { failures: failed } }: Evidence): string {
  if (failed.length === 0) return '';
  const rows = failed.map(({ seed, scenario, invariant, detail, replay }) => {
    return [
      code(replay ?? `conclave sim --scenario ${scenario} --seed ${seed}`),
      invariant,
      detail,
    ];
  });
  return `## Failures\n\n${table(['Run it again', 'Invariant', 'What happened'], rows)}`;
}

function runs({ runs: { batches, scenarios } }: Evidence): string {
  const rows = [...scenarios, sumOf(scenarios)].map((it) => {
    return [it.scenario, formatCount(it.seeds), speedOf(it), ratioOf(it)];
  });
  const titles = ['Scenario', 'Seeds', 'Seeds an hour and core', 'Virtual to real time'];
  return [
    '## Seeds',
    '',
    paragraph(
      '`swarm` draws a scenario for each seed. Faults last for a while; then they stop, and what',
      'was promised must come true. A seed with brief faults is cheaper, and shows less;',
      '`--duration` sets their time. In `drills` each part runs alone against plain rules.',
    ),
    '',
    table(
      ['Seeds', 'Of', 'Faults, s', 'Commit', 'Node.js', 'Seeds an hour and core'],
      batches.map(batchRow),
    ),
    '',
    table(titles, rows),
  ].join('\n');
}

function batchRow({ first, last, scenario, durationSeconds, origin, scenarios }: Batch): Row {
  const ranOn = [origin?.commit ?? '', origin?.node ?? ''];
  const speed = scenarios === undefined ? '' : speedOf(sumOf(scenarios));
  return [`${first}..${last}`, code(scenario), durationSeconds ?? '', ...ranOn, speed];
}

function invariants({ zoo: kills }: Evidence): string {
  const seen = new Map<string, number>();
  for (const { invariant } of kills) {
    const id = invariant === null ? undefined : invariantIdOf(invariant);
    if (id !== undefined) seen.set(id, (seen.get(id) ?? 0) + 1);
  }
  const rows = [...INVARIANTS].map(([id, { name, says }]) => [id, name, says, seen.get(id) ?? '']);
  return [
    '## Invariants',
    '',
    paragraph(
      'S is safety: it holds after every event that can affect it, whatever fails. L is liveness:',
      'it comes true in a bounded time once the faults have stopped. Whoever judges sees messages,',
      'disks and what is applied, and asks no node what it thinks. The last column counts the',
      'known bugs that an invariant was the first to see; most bugs break several.',
    ),
    '',
    table(['Id', 'Name', 'What must hold', 'Bugs seen first'], rows),
  ].join('\n');
}

function zoo({ zoo: kills }: Evidence): string {
  const texts = new Map(SCENARIOS.map(({ name, bugs }) => [name, bugs]));
  const count = SCENARIOS.flatMap(({ bugs }) => Object.keys(bugs)).length;
  const rows = kills.map((it: Kill) => [
    `\`${it.bug}\``,
    texts.get(it.scenario)?.[it.bug] ?? '',
    it.scenario,
    it.invariant === null ? '**nobody**' : it.invariant,
    it.seeds,
  ]);
  return [
    '## Known bugs',
    '',
    paragraph(
      'Mistakes that real systems have made, each a few lines that the simulator can put in the',
      `place of the right ones. A bug must be seen within ${ZOO_SEEDS.last} seeds, by an invariant`,
      'that is meant for it.',
      ...(kills.length < count ? [`Tried here: ${kills.length} of ${count}.`] : []),
    ),
    '',
    table(['Bug', 'What it does', 'Scenario', 'Seen by', 'Seeds'], rows),
  ].join('\n');
}

function mutants(found: Mutants | null): string {
  const title = '## Mutants: wrong changes made by rule\n\n';
  if (found === null) {
    return `${title}Not measured for this page.`;
  }
  const caveat = paragraph(
    'We wrote checks and drills with the survivors of all these changes at hand. So every score',
    'here flatters: a bug of another form can expect less. With `--known` the seed that caught',
    'a mutant before runs first, so fewer seeds are counted than a search from seed 1 takes.',
  );
  const never = paragraph(
    'The rules change no type, no `throw` and no check that only throws, no call of the logger, no',
    'description, no invariant, and no file that only lists or shows (`test/mutants/sources.ts`).',
  );
  const parts = [never, caveat];
  return title + [...parts, ...[found, ...found.others].map(draw)].join('\n\n');
}

function draw(found: Draw): string {
  const { seed, total, caught, endless, explained, medianSeeds, survivors } = found;
  const rows = survivors.map(({ place, rule, before, after, reason }) => {
    return [`\`${place}\``, rule, code(before), code(after), reason];
  });
  const told = paragraph(
    `Of ${formatCount(total)} changes, drawn by a seed, the simulator caught`,
    `${formatCount(caught)} (${percent(caught, total)}), half of these within`,
    `${plural(medianSeeds, 'seed')}, and ${endless} only by a run that did not end in its time.`,
    `Of the others ${explained} have a reason why no run tells them from the original;`,
    `they do not count as caught. ${survivors.length - explained} are open: each needs more`,
    'seeds, an invariant, a scenario, or such a reason.',
  );
  const head = [`### Drawn by seed ${seed}`, told, ...leftOut(found)].join('\n\n');
  if (rows.length === 0) return head;
  const titles = ['Place', 'Rule', 'Before', 'After', 'Why nobody noticed'];
  return `${head}\n\nThese were not caught:\n\n${table(titles, rows)}`;
}

function leftOut({ passedOver }: Draw): readonly string[] {
  if (passedOver.length === 0) return [];
  const count = passedOver.reduce((sum, [, it]) => sum + it, 0);
  const told = paragraph(
    `The draw also passed over ${plural(count, 'change')} by form alone, without a run`,
    '(`test/mutants/harmless.ts`). They count nowhere above.',
  );
  const rows = passedOver.map(([kind, it]) => [kind, formatCount(it)]);
  return [told, table(['Taken as harmless', 'Changes'], rows)];
}

function coverage({ coverage: { batches, report } }: Evidence): string {
  const { ways, litWays, dark, code: pieces, idleFiles } = report;
  const rows = dark.map((way) => {
    return [placeOf(way), code(describeWay(way)), `never ${way.side}`, way.reason ?? ''];
  });
  const files = new Map<string, number[]>();
  for (const { file, line, reason } of pieces) {
    if (reason === null) files.set(file, [...(files.get(file) ?? []), line]);
  }
  const places = [...files].map(([file, lines]) => [`\`${file}\``, lines.join(', ')]);
  return [
    '## What no seed reaches',
    '',
    paragraph(
      `${batchesText(batches)}: they went ${formatCount(litWays)} of ${formatCount(ways)} ways of`,
      'the statecharts, which are each transition taken, and each guard that refused one.',
    ),
    '',
    rows.length === 0 ? 'None is dark.' : table(['State', 'Transition', 'Dark', 'Why'], rows),
    '',
    ...(idleFiles.length === 0 ? [] : [paragraph(`Nothing ran of ${byFolder(idleFiles)}.`), '']),
    paragraph(
      'Code of the product that never ran, in the files that the simulator runs;',
      '`conclave sim --coverage` shows its text:',
    ),
    '',
    table(['File', 'Lines at which it begins'], places),
  ].join('\n');
}

function notSimulated(): string {
  const rows = NOT_SIMULATED.map(({ what, instead, tested }) => [what, instead, tested]);
  const titles = ['Not simulated', 'What stands in its place', 'What tests the real thing'];
  return `## What is not simulated\n\n${table(titles, rows)}`;
}

const METHOD = [
  '## Method',
  '',
  '    npm start -- proof --out docs/proof.md --jobs 2',
  '',
  paragraph(
    'Each seed is run once for its verdict and its time, which is that of its thread; once more',
    "under V8's block coverage, which takes no part in the times. A run that fails is repeated,",
    'as is one in 64 others, and must give the same trace hash. Each known bug is switched on',
    'alone. The same version gives the same result for a seed on any machine; only times differ.',
  ),
  '',
  'The same in pieces, where a machine has no hour to spare:',
  '',
  '    npm start -- sim --seeds 1..1000 --duration 1 --json > seeds.json',
  '    npm start -- sim --seeds 1..200 --duration 10 --coverage --json > coverage.json',
  '    npm start -- sim --zoo all --duration 10 --json > zoo.json',
  '    npm run mutants -- --count 500 --seeds 400 --json mutants.json',
  '    npm run mutants -- --count 500 --seed 6 --json fresh.json',
  '    npm start -- proof {seeds,coverage,zoo,mutants,fresh}.json --out docs/proof.md',
].join('\n');

function sumOf(all: readonly ScenarioRuns[]): ScenarioRuns {
  const sum = (key: 'seeds' | 'simSeconds' | 'threadSeconds') => {
    return all.reduce((total, it) => total + it[key], 0);
  };
  return {
    scenario: '**all**',
    seeds: sum('seeds'),
    simSeconds: sum('simSeconds'),
    threadSeconds: sum('threadSeconds'),
  };
}

function speedOf({ seeds, threadSeconds }: ScenarioRuns): string {
  return formatCount(Math.round((seeds / threadSeconds) * 3600));
}

function ratioOf({ simSeconds, threadSeconds }: ScenarioRuns): string {
  return formatCount(Math.round(simSeconds / threadSeconds));
}

function percent(part: number, of: number): string {
  return `${((100 * part) / Math.max(1, of)).toFixed(1)} %`;
}

/** `Seeds 1..40 of raft, 1..30 of kv`. */
function batchesText(batches: readonly Batch[]): string {
  return `Seeds ${batches.map((it) => `${it.first}..${it.last} of \`${it.scenario}\``).join(', ')}`;
}

function paragraph(...lines: readonly string[]): string {
  return hanging('', lines.join(' '), COLUMNS);
}

/** As code, whatever is in it. */
function code(text: string): string {
  return text.includes('`') ? `\`\` ${text} \`\`` : `\`${text}\``;
}

function table(titles: readonly string[], rows: readonly Row[]): string {
  const line = (cells: Row): string => {
    return `| ${cells.map((cell) => String(cell).replaceAll('|', '\\|')).join(' | ')} |`;
  };
  return [line(titles), line(titles.map(() => '---')), ...rows.map(line)].join('\n');
}

/** Renders the proof report as Markdown: a summary, followed by the detailed tables. */
import { formatCount, plural } from '../../../runtime/support/counts.js';
import { SCENARIOS } from '../../scenarios/index.js';
import { INVARIANTS } from '../../sim/invariants.js';
import { byFolder, describeTransition, placeOf } from '../coverage-text.js';
import { hanging } from '../hanging.js';
import { formatDuration } from '../quantities.js';
import { BUG_SEEDS, type ScenarioRuns, sumOfRuns } from '../seed-runs.js';
import type { BugResult } from '../sim-bugs.js';
import type { Batch, Draw, Evidence, Mutants } from './evidence.js';

const COLUMNS = 100;
const HOUR = 3600;

type Row = readonly (string | number)[];

export function proofPage(evidence: Evidence): string {
  const parts = [
    head(evidence),
    summary(evidence),
    failures(evidence),
    runs(evidence),
    injectedBugs(evidence),
    mutants(evidence.mutants),
    coverage(evidence),
  ];
  return `${parts.filter((part) => part !== '').join('\n\n')}\n`;
}

function head({ origin }: Evidence): string {
  const { version, commit, date, node, cpu, cores, system } = origin;
  const what = commit === null ? `version ${version}` : `version ${version}, commit \`${commit}\``;
  return [
    '# Simulation report',
    paragraph(
      'Conclave runs the same actors on worker threads and in a deterministic simulator. This',
      'report lists what the simulator ran. `conclave sim --explain invariants` lists its checks.',
      '`docs/guides/simulator.md` explains what it cannot test.',
    ),
    paragraph(`Generated ${date} by ${what}; Node.js ${node}, ${cores} × ${cpu}, ${system}.`),
  ].join('\n\n');
}

function summary(evidence: Evidence): string {
  const { kills, coverage: covered, mutants: wrong } = evidence;
  const { scenarios, failures: failed } = evidence.runs;
  const { litWays, ways, code: pieces } = covered.report;
  const total = sumOfRuns(scenarios);
  const caught = kills.filter(({ seed }) => seed !== null);
  const share = (part: number, of: number): string => {
    return `${formatCount(part)} of ${formatCount(of)} (${percent(part, of)})`;
  };
  const rows: Row[] = [
    ['Seeds run', `${formatCount(total.seeds)}, ${plural(failed.length, 'failure')}`],
    ['Faults per seed', `${faultsOf(evidence.runs.batches)} s, followed by recovery`],
    ['Speed', `${speedOf(total)} seeds per core-hour, ${ratioOf(total)}× real time`],
    [
      'Virtual time',
      total.simSeconds < HOUR
        ? formatDuration(total.simSeconds * 1000)
        : `${Math.round(total.simSeconds / HOUR)} h`,
    ],
    ['Invariants', `${INVARIANTS.size}`],
    ['Injected bugs caught', share(caught.length, kills.length)],
    [
      wrong ? `Mutants caught, sample ${wrong.seed}` : 'Mutants caught',
      wrong ? share(wrong.caught + wrong.caughtByTests, wrong.total) : 'not measured',
    ],
    ...(wrong?.others ?? []).map((it) => {
      return [`Mutants caught, sample ${it.seed}`, share(it.caught + it.caughtByTests, it.total)];
    }),
    ['Transitions and guards covered', share(litWays, ways)],
    ['Code blocks that no seed ran', pieces.filter(({ reason }) => reason === null).length],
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
  return `## Failures\n\n${table(['Reproduce with', 'Invariant', 'What happened'], rows)}`;
}

function runs({ runs: { batches, scenarios } }: Evidence): string {
  const rows = [...scenarios, sumOfRuns(scenarios, '**all**')].map((it) => {
    return [it.scenario, formatCount(it.seeds), speedOf(it), ratioOf(it)];
  });
  const titles = ['Scenario', 'Seeds', 'Seeds per core-hour', 'Virtual time / real time'];
  return [
    '## Seeds',
    paragraph(
      '`swarm` picks a scenario at random for each seed. Faults last for `--duration` seconds,',
      'and then the system must recover. A shorter duration is faster but tests less.',
    ),
    table(
      ['Seeds', 'Scenario', 'Faults, s', 'Commit', 'Node.js', 'Seeds per core-hour'],
      batches.map(batchRow),
    ),
    table(titles, rows),
  ].join('\n\n');
}

function batchRow({ first, last, scenario, durationSeconds, origin, scenarios }: Batch): Row {
  const ranOn = [origin?.commit ?? '', origin?.node ?? ''];
  const speed = scenarios === undefined ? '' : speedOf(sumOfRuns(scenarios));
  return [`${first}..${last}`, code(scenario), durationSeconds ?? '', ...ranOn, speed];
}

function injectedBugs({ kills }: Evidence): string {
  const texts = new Map(SCENARIOS.map(({ name, bugs }) => [name, bugs]));
  const count = SCENARIOS.flatMap(({ bugs }) => Object.keys(bugs)).length;
  const rows = kills.map((it: BugResult) => [
    `\`${it.bug}\``,
    texts.get(it.scenario)?.[it.bug] ?? '',
    it.scenario,
    it.invariant === null ? '**not caught**' : it.invariant,
    it.seeds,
  ]);
  return [
    '## Injected bugs',
    paragraph(
      'Each injected bug replaces a few lines of correct code with a typical mistake.',
      'One of the invariants listed for the bug must catch it',
      `within ${BUG_SEEDS.last} seeds.`,
      ...(kills.length < count ? [`This report tried ${kills.length} of ${count}.`] : []),
    ),
    table(['Bug', 'What it does', 'Scenario', 'Caught by', 'Seeds'], rows),
  ].join('\n\n');
}

function mutants(found: Mutants | null): string {
  const title = '## Mutation testing\n\n';
  if (found === null) {
    return `${title}Not measured for this report.`;
  }
  const caveat = 'A score is optimistic if checks were added for the survivors of its sample.';
  return title + [caveat, ...[found, ...found.others].map(sample)].join('\n\n');
}

function sample(found: Draw): string {
  const { seed, total, caught, endless, explained, harmful, medianSeeds, survivors } = found;
  const rows = survivors.map(({ place, rule, before, after, reason }) => {
    return [`\`${place}\``, rule, code(before), code(after), reason];
  });
  const text = paragraph(
    `Of ${formatCount(total)} randomly sampled mutants, the simulator caught`,
    `${formatCount(caught)} (${percent(caught, total)}), half of them within`,
    `${plural(medianSeeds, 'seed')}, and ${endless} only because the run did not finish.`,
    `Tests caught ${formatCount(found.caughtByTests)} more.`,
    `The survivors are model-labelled: ${harmful} harmful, ${explained} equivalent or benign`,
    `(only speed, memory use or diagnostics), and ${survivors.length - explained - harmful}`,
    'without a label. No label counts as a catch.',
  );
  const head = [`### Sample ${seed}`, text, ...leftOut(found)].join('\n\n');
  if (rows.length === 0) return head;
  const titles = ['Place', 'Rule', 'Before', 'After', 'Why it was not caught'];
  return `${head}\n\nThese were not caught:\n\n${table(titles, rows)}`;
}

function leftOut({ passedOver }: Draw): readonly string[] {
  if (passedOver.length === 0) return [];
  const count = passedOver.reduce((sum, [, it]) => sum + it, 0);
  const text = paragraph(
    `The sample skipped ${plural(count, 'mutation')} as syntactically harmless`,
    '(`test/mutants/harmless.ts`). The totals above exclude them.',
  );
  const rows = passedOver.map(([kind, it]) => [kind, formatCount(it)]);
  return [text, table(['Harmless kind', 'Changes'], rows)];
}

function coverage({ coverage: { batches, report } }: Evidence): string {
  const { ways, litWays, dark, code: pieces, idleFiles } = report;
  const rows = dark.map((way) => {
    return [placeOf(way), code(describeTransition(way)), `never ${way.side}`, way.reason ?? ''];
  });
  const files = new Map<string, number[]>();
  for (const { file, line, reason } of pieces) {
    if (reason === null) files.set(file, [...(files.get(file) ?? []), line]);
  }
  const places = [...files].map(([file, lines]) => [`\`${file}\``, lines.join(', ')]);
  return [
    '## Coverage',
    paragraph(
      `${batchesText(batches)} covered ${formatCount(litWays)} of ${formatCount(ways)} ` +
        'outcomes.',
      'Each statechart transition is one outcome (taken), and each guard is another (refused).',
    ),
    rows.length === 0 ? 'All are covered.' : table(['State', 'Transition', 'Gap', 'Why'], rows),
    ...(idleFiles.length === 0 ? [] : [paragraph(`Files not run: ${byFolder(idleFiles)}.`)]),
    paragraph(
      'The table lists the uncovered code in the files that did run.',
      '`conclave sim --coverage` prints the code itself.',
    ),
    table(['File', 'First line of each block'], places),
  ].join('\n\n');
}

function speedOf({ seeds, threadSeconds }: ScenarioRuns): string {
  return formatCount(Math.round((seeds / threadSeconds) * 3600));
}

function ratioOf({ simSeconds, threadSeconds }: ScenarioRuns): string {
  return formatCount(Math.round(simSeconds / threadSeconds));
}

function percent(part: number, of: number): string {
  return `${((100 * part) / Math.max(1, of)).toFixed(1)}%`;
}

/** `Seeds 1..40 of raft, 1..30 of kv`. */
function batchesText(batches: readonly Batch[]): string {
  return `Seeds ${batches.map((it) => `${it.first}..${it.last} of \`${it.scenario}\``).join(', ')}`;
}

function paragraph(...lines: readonly string[]): string {
  return hanging('', lines.join(' '), COLUMNS);
}

/** Formats `text` as inline code, even if it contains backticks. */
function code(text: string): string {
  return text.includes('`') ? `\`\` ${text} \`\`` : `\`${text}\``;
}

function table(titles: readonly string[], rows: readonly Row[]): string {
  const line = (cells: Row): string => {
    return `| ${cells.map((cell) => String(cell).replaceAll('|', '\\|')).join(' | ')} |`;
  };
  return [line(titles), line(titles.map(() => '---')), ...rows.map(line)].join('\n');
}

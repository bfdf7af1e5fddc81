/** Runs `conclave sim --explain`, which describes invariants and known faults. */
import { usage } from '../../runtime/support/errors.js';
import { SCENARIOS } from '../scenarios/index.js';
import { type KnownFault, knownFaults } from '../scenarios/known-faults.js';
import { INVARIANTS, type Invariant, invariantIdOf } from '../sim/invariants.js';
import type { ExitCode } from './command.js';
import { hanging } from './hanging.js';
import type { Output } from './output.js';
import { BUG_SEEDS } from './seed-runs.js';

/** The width of the column with a fault's code. */
const CODE_COLUMNS = 5;

export function explain(topic: string, output: Output): ExitCode {
  const id = invariantIdOf(topic) ?? invariantIdOf(topic.toUpperCase());
  const faults = knownFaults().filter(({ code }) => code === topic.toUpperCase());
  if (topic === 'invariants') listInvariants(output);
  else if (topic === 'faults') listFaults(output);
  else if (id !== undefined) explainInvariant(id, output);
  else if (faults.length > 0) explainFaults(faults, output);
  else {
    const remedy = 'list them with --explain invariants or --explain faults';
    throw usage(`there is no built-in invariant or known fault '${topic}'; ${remedy}`);
  }
  return 0;
}

function listInvariants(output: Output): void {
  const invariants = [...INVARIANTS].map(([id, invariant]) => ({ id, ...invariant }));
  output.report({ invariants });
  const indent = Math.max(...invariants.map(({ id }) => id.length)) + 2;
  for (const { id, name, says } of invariants) {
    output.print(hanging(id.padEnd(indent), `${name}: ${says}`, output.columns));
  }
}

function explainInvariant(id: string, output: Output): void {
  const { name, says } = INVARIANTS.get(id) as Invariant;
  const bugs = SCENARIOS.flatMap(({ bugs, caughtBy }) => {
    return Object.entries(bugs).filter(([bug]) => caughtBy?.[bug]?.includes(id));
  });
  output.report({ invariants: [{ id, name, says, bugs: Object.fromEntries(bugs) }] });
  output.print(hanging(`${id}  `, `${name}: ${says}`, output.columns));
  if (bugs.length > 0) output.print('\nInjected bugs that can violate it:');
  for (const [bug, mistake] of bugs) {
    output.print(`  --bug ${bug}\n${hanging('      ', mistake, output.columns)}`);
  }
}

function listFaults(output: Output): void {
  const faults = knownFaults();
  output.report({ faults });
  const sections = [...new Set(faults.map(({ area }) => area))].map((area) => {
    const rows = faults.filter((it) => it.area === area).map((it) => faultRow(it, output));
    // Two scenarios may inject the same mistake.
    return [area, ...new Set(rows)].join('\n');
  });
  output.print(sections.join('\n\n'));
}

function explainFaults(faults: readonly KnownFault[], output: Output): void {
  output.report({ faults });
  const indent = ' '.repeat(CODE_COLUMNS);
  const seeds = `${BUG_SEEDS.first}..${BUG_SEEDS.last}`;
  for (const fault of faults) {
    output.print(faultRow(fault, output));
    output.print(
      fault.bug === undefined
        ? hanging(indent, `prevention: ${fault.prevention}`, output.columns)
        : output.pasteable(`${indent}conclave sim --bug ${fault.bug} --seeds ${seeds} --shrink`),
    );
  }
}

function faultRow({ code, mistake }: KnownFault, output: Output): string {
  return hanging(code.padEnd(CODE_COLUMNS), mistake, output.columns);
}

/** The lists of scenarios and lab tests in the dialog for a new run. */

import { COURSE, type CourseLab, labOf } from '../../labs/course.js';
import type { LabTest } from '../../labs/lab-test.js';
import { LABS, SCENARIOS } from '../../scenarios/index.js';
import { loadedRaft, offeredTests, testOf } from '../model/scenarios.js';
import { h } from './dom.js';

/** The labels of the scenarios that are made for the playground. All others are internal. */
const LABELS: Readonly<Record<string, string>> = {
  'raft-lab': 'Raft',
  'kv-lab': 'Key/value store',
  'mapreduce-lab': 'MapReduce',
  'shards-lab': 'Sharded store',
};

/** Returns two lists of scenarios. The list that lacks the current scenario has an empty value. */
export function scenarioSelects(
  current: string,
  choose: (scenario: string) => void,
): Record<'common' | 'internal', HTMLSelectElement> {
  const own = loadedRaft()?.freeRun.name;
  const labels = own === undefined ? LABELS : { [own]: 'Your Raft' };
  const group = (label: string, names: readonly string[]): HTMLElement => {
    const options = names.map((value) =>
      h('option', { value, selected: value === current }, labels[value] ?? value),
    );
    return h('optgroup', { label }, ...options);
  };
  const list = (placeholder: string, ...groups: HTMLElement[]): HTMLSelectElement => {
    const none = h('option', { value: '', hidden: true }, placeholder);
    const select = h('select', { onchange: () => choose(select.value) }, none, ...groups);
    return select;
  };
  const withFaults = SCENARIOS.map(({ name }) => name);
  const variants = LABS.map(({ name }) => name).filter((name) => !(name in LABELS));
  return {
    common: list(
      'internal',
      group('no faults, for exploring', Object.keys(labels)),
      labOptions(current),
    ),
    internal: list(
      'none',
      group('with faults, for finding bugs', withFaults),
      group('special cases', variants),
    ),
  };
}

function testsOf(lab: CourseLab): readonly LabTest[] {
  return offeredTests().filter((test) => labOf(test) === lab);
}

/** Returns an option for each lab. Its value is the scenario of the lab's first test. */
function labOptions(scenario: string): HTMLElement {
  const options = COURSE.filter((lab) => testsOf(lab).length > 0).map((lab) => {
    const names = testsOf(lab).map((test) => test.scenario.name);
    const attributes = { value: names[0], selected: names.includes(scenario) };
    return h('option', attributes, `Lab ${lab.id}: ${lab.title}`);
  });
  return h('optgroup', { label: 'tests of the MIT 6.5840 labs' }, ...options);
}

/** Returns a list of the tests in the same lab, or undefined if the scenario is not a lab test. */
export function testSelect(scenario: string): HTMLSelectElement | undefined {
  const current = testOf(scenario);
  if (current === undefined) return undefined;
  const options = testsOf(labOf(current)).map((test) => {
    return h('option', { value: test.scenario.name, selected: test === current }, test.name);
  });
  return h('select', {}, ...options);
}

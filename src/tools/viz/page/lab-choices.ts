/** The lab tests in the dialog for a new run: a group of labs, and the tests of the chosen lab. */

import { COURSE, type CourseLab, labOf } from '../../labs/course.js';
import type { LabTest } from '../../labs/lab-test.js';
import { offeredTests, testOf } from '../model/scenarios.js';
import { h } from './dom.js';

function testsOf(lab: CourseLab): readonly LabTest[] {
  return offeredTests().filter((test) => labOf(test) === lab);
}

/** Returns an option for each lab. Its value is the scenario of the lab's first test. */
export function labOptions(scenario: string): HTMLElement {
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

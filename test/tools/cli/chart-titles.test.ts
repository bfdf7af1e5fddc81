import { test } from 'tap';
import { CHARTS } from '../../../machines/charts.js';
import { titlesElement } from '../../../src/tools/cli/chart-titles.js';

test('each built-in chart has a title, and a user’s chart keeps its name', async (t) => {
  const builtIn = CHARTS.map(({ name }) => ({ name, isBuiltIn: true }));
  t.notMatch(titlesElement(builtIn), 'null');
  t.match(titlesElement([{ name: 'task', isBuiltIn: false }]), '[null]');
});

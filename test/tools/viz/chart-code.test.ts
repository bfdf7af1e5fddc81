/** Compares the source code in the built page with the files and the running machines. */
import { readFileSync } from 'node:fs';
import { test } from 'tap';
import { CHARTS } from '../../../machines/charts.js';
import { chartModel } from '../../../src/runtime/chart-model/extract.js';
import { overviewOf } from '../../../src/tools/charts/overview.js';
import { readPage } from '../../../src/tools/live/page-file.js';
import { type ChartCode, CodeIndex } from '../../../src/tools/viz/model/chart-code.js';
import { ROOT } from '../../docs/documents.js';

const page = readPage().body.toString();

function attributeOf(chart: string, name: string): string {
  const [, text = ''] = new RegExp(`data-chart="${chart}".*? ${name}='(.*?)'`).exec(page) ?? [];
  return text.replace(/&#(\d+);/g, (_, code) => String.fromCharCode(code));
}

for (const { machine } of CHARTS) {
  test(`chart code: each state and arrow of ${machine.id} has its source`, async (t) => {
    const model = chartModel(machine);
    t.equal(attributeOf(machine.id, 'data-model'), JSON.stringify(model), 'tags change nothing');
    const data: ChartCode = JSON.parse(attributeOf(machine.id, 'data-code'));
    const misplaced = data.excerpts.filter(({ file, line, code }) => {
      const lines = readFileSync(ROOT + file, 'utf8').split('\n');
      return code.split('\n').some((it, at) => it.trim() !== lines[line - 1 + at]?.trim());
    });
    t.same(misplaced, []);
    const index = new CodeIndex(model, data);
    const { states, arrows } = overviewOf(model, { expand: true });
    for (const { path, key, details } of [...states, ...overviewOf(model).states]) {
      t.match(index.ofState(path)[0]?.code.split('\n')[0], new RegExp(`${key}: \\{|const `), path);
      const missing = details.filter((line) => {
        const action = /\/ (\w+)/.exec(line)?.[1] ?? '';
        const isFound = index.ofDetail(path, line).some(({ code }) => code.includes(action));
        return !isFound && !/\btimer \w+:/.test(line);
      });
      t.same(missing, [], path);
    }
    const transitions = arrows.flatMap((it) => it.transitions);
    for (const transition of transitions) {
      const [place, ...definitions] = index.ofTransitions([transition]);
      const merged = index.ofTransitions(transitions.filter((it) => it.line === transition.line));
      t.equal(merged.filter((it) => it === place).length, 1, 'a merged arrow shows each source');
      const names = [transition.guard ?? [], transition.actions].flat();
      const all = definitions.map(({ code }) => code).join('\n');
      for (const [, reducer] of all.matchAll(/: on\([^()]*, (?:\w+\.)?(\w+)\),$/gm)) {
        t.match(all, `function ${reducer}(`);
      }
      const isDefined = (name: string) => definitions.some(({ code }) => code.includes(name));
      t.ok(place !== undefined && names.every(isDefined), transition.line);
    }
  });
}

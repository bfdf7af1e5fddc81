/** Statechart mutations: remove a guard, a transition action or an entry action. */
import ts from 'typescript';
import type { Place } from '../mutant.js';

const DROPPED = /^(guard|actions|entry|exit|always|reenter)$/;

export function changeCharts(node: ts.Node, place: Place): void {
  if (!ts.isObjectLiteralExpression(node)) return;
  const { properties } = node;
  for (const property of properties) {
    if (!ts.isPropertyAssignment(property)) continue;
    const { name, initializer } = property;
    const what = place.textOf(name);
    if (!DROPPED.test(what) || !isPart(initializer, what)) continue;
    if (ts.isArrayLiteralExpression(initializer)) {
      for (const element of initializer.elements) {
        const kept = initializer.elements.filter((it) => it !== element).map(place.textOf);
        place.change('chart', initializer, `[${kept.join(', ')}]`);
      }
      continue;
    }
    const kept = properties.filter((it) => it !== property).map(place.textOf);
    place.change('chart', node, `{ ${kept.join(', ')} }`);
  }
}

/** The name of a guard or an action, or a list of them; for `always` transitions. */
function isPart(node: ts.Expression, of: string): boolean {
  if (ts.isArrayLiteralExpression(node)) return node.elements.length > 0;
  if (ts.isObjectLiteralExpression(node)) return of === 'always';
  return ts.isStringLiteral(node) || node.kind === ts.SyntaxKind.TrueKeyword;
}

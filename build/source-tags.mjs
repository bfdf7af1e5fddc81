/**
 * An esbuild plugin that tags the values in `machines/` with their source. Running the tagged code
 * then tells where each state, transition and reducer was written, whichever constants, spreads or
 * helper functions have put it into a chart. Only `chart-code.mjs` reads the tags; the visualizer
 * runs untagged code.
 */
import { createRequire } from 'node:module';
import { relative, sep } from 'node:path';
import { contentOf, ROOT } from './sources.mjs';

// An import would also scan this large CommonJS module for its exports.
const ts = createRequire(import.meta.url)('typescript');

/** Tags have symbols as keys, which XState ignores and a spread copies. */
const keyOf = (property = '') => `source:${property}`;
const keyCode = (property) => `[Symbol.for(${JSON.stringify(keyOf(property))})]`;

/** The latest source of each file, and its tagged version. */
const files = new Map();

/**
 * Returns the tag of an object literal, of one of its properties, or of a top-level function. A
 * property's tag has `uses()`, which returns the functions and other values that it names.
 */
export function tagOf(value, property) {
  return value?.[Symbol.for(keyOf(property))];
}

/** Returns the whole lines that a tag covers, without their common indentation. */
export function excerptOf({ file, first, last }) {
  const lines = files.get(file).lines.slice(first, last + 1);
  const indent = Math.min(...lines.map((it) => it.search(/\S/)).filter((it) => it >= 0));
  return { file, line: first + 1, code: lines.map((it) => it.slice(indent)).join('\n') };
}

/** Returns the name and the declaring statement of each function in a top-level statement. */
function functionsOf(statement) {
  const declared = ts.isVariableStatement(statement)
    ? statement.declarationList.declarations.filter((it) => ts.isFunctionLike(it.initializer))
    : [statement].filter((it) => ts.isFunctionDeclaration(it) && it.body);
  return declared.filter(({ name }) => name?.text).map(({ name }) => [name.text, statement]);
}

function importsOf({ importClause }) {
  const names = importClause?.isTypeOnly ? [] : (importClause?.namedBindings?.elements ?? []);
  return names.filter((it) => !it.isTypeOnly).map(({ name }) => name.text);
}

/** Returns the variables that a node reads. Nested object literals have their own tags. */
function variablesIn(node) {
  if (ts.isIdentifier(node) || ts.isShorthandPropertyAssignment(node)) return [node.getText()];
  if (ts.isObjectLiteralExpression(node)) return [];
  const found = [];
  ts.forEachChild(node, (child) => {
    if (child !== node.name) found.push(...variablesIn(child));
  });
  return found;
}

/** Returns the members that a property holds or wraps, as in `vote: on('*', reducers.vote)`. */
function membersIn({ initializer }) {
  const values = initializer === undefined ? [] : (initializer.arguments ?? [initializer]);
  return values
    .filter((it) => ts.isPropertyAccessExpression(it) && ts.isIdentifier(it.expression))
    .map((it) => it.getText());
}

function addTags(file, text) {
  const source = ts.createSourceFile(file, text, ts.ScriptTarget.Latest, true);
  const functions = source.statements.flatMap(functionsOf);
  const known = new Set([...functions.map(([it]) => it), ...source.statements.flatMap(importsOf)]);
  const lineAt = (position) => source.getLineAndCharacterOfPosition(position).line;
  const place = (node) => {
    const first = lineAt((node.jsDoc?.at(-1) ?? node).getStart());
    return `file: ${JSON.stringify(file)}, first: ${first}, last: ${lineAt(node.end)}`;
  };
  let tagged = '';
  let copied = 0;
  const visit = (node) => {
    // The target of an assignment or of a loop can look like an object literal.
    const { parent } = node;
    if (node === (ts.isForOfStatement(parent) ? parent.initializer : parent.left)) return;
    ts.forEachChild(node, visit);
    if (!ts.isObjectLiteralExpression(node) || node.properties.length === 0) return;
    const { end } = node.properties.at(-1);
    tagged += `${text.slice(copied, end)}, ${keyCode()}: { ${place(node)} }`;
    copied = end;
    for (const property of node.properties.filter(({ name }) => name?.text)) {
      const uses = [...variablesIn(property).filter((it) => known.has(it)), ...membersIn(property)];
      tagged += `, ${keyCode(property.name.text)}: { ${place(property)}, uses: () => [${uses}] }`;
    }
  };
  ts.forEachChild(source, visit);
  const marks = functions.map(([name, node]) => `\n;${name}${keyCode()} = { ${place(node)} };`);
  return tagged + text.slice(copied) + marks.join('');
}

export const sourceTags = {
  name: 'source-tags',
  setup({ onLoad }) {
    onLoad({ filter: /\.ts$/ }, ({ path }) => {
      const file = relative(ROOT, path).replaceAll(sep, '/');
      const text = String(contentOf(file));
      if (files.get(file)?.text !== text) {
        files.set(file, { text, lines: text.split(/\r?\n/), tagged: addTags(file, text) });
      }
      return { contents: files.get(file).tagged, loader: 'ts' };
    });
  },
};

/**
 * Extracts an option table from an interface. Each field's comment gives its description and its
 * default: `The timeout; default 5.`
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';

export interface OptionRow {
  readonly name: string;
  readonly type: string;
  readonly text: string;
  readonly default: string;
}

/** Reads interfaces as they are written, without a checker: all of it takes milliseconds. */
export class Declarations {
  readonly #interfaces = new Map<string, ts.InterfaceDeclaration>();

  constructor(root: string, paths: readonly string[]) {
    for (const path of paths) {
      const text = readFileSync(join(root, path), 'utf8');
      const file = ts.createSourceFile(path, text, ts.ScriptTarget.ES2025, true);
      for (const statement of file.statements) {
        if (ts.isInterfaceDeclaration(statement)) {
          this.#interfaces.set(statement.name.text, statement);
        }
      }
    }
  }

  /** Its own fields first, then what it extends. `values` are defaults that are constants. */
  rowsOf(name: string, values: Readonly<Record<string, unknown>> = {}): OptionRow[] {
    const found = this.#interfaces.get(name);
    if (found === undefined) throw new Error(`no file that is read declares ${name}`);
    const rows = fieldsOf(found.members, '', values);
    for (const { types } of found.heritageClauses ?? []) {
      for (const type of types) {
        const known = new Set(rows.map((row) => row.name.split('.')[0]));
        const { base, includes } = inherited(type);
        const more = this.rowsOf(base, values).filter(({ name }) => {
          const field = name.split('.')[0] as string;
          return !known.has(field) && includes(field);
        });
        rows.push(...more);
      }
    }
    return rows;
  }
}

/** `Base`, `Base<T>`, `Omit<Base, 'a' | 'b'>` or `Pick<Base, 'a' | 'b'>`. */
function inherited(type: ts.ExpressionWithTypeArguments): {
  base: string;
  includes: (field: string) => boolean;
} {
  const outer = type.expression.getText();
  if (outer !== 'Omit' && outer !== 'Pick') return { base: outer, includes: () => true };
  const [base = '', names = ''] = (type.typeArguments ?? []).map((it) => it.getText());
  return { base, includes: (field) => names.includes(`'${field}'`) === (outer === 'Pick') };
}

function fieldsOf(
  members: ts.NodeArray<ts.TypeElement>,
  prefix: string,
  values: Readonly<Record<string, unknown>>,
): OptionRow[] {
  return members.flatMap((member) => {
    if (!ts.isPropertySignature(member) || member.type === undefined) return [];
    if (ts.getJSDocTags(member).some(({ tagName }) => tagName.text === 'internal')) return [];
    const name = `${prefix}${member.name.getText()}`;
    if (ts.isTypeLiteralNode(member.type)) return fieldsOf(member.type.members, `${name}.`, values);
    const comment = ts.getJSDocCommentsAndTags(member).map((it) => commentOf(it));
    const value = values[member.name.getText()];
    const row = { name, type: typeOf(member.type), ...splitDefault(comment.join(' ')) };
    return [value === undefined ? row : { ...row, default: grouped(String(value)) }];
  });
}

function typeOf(node: ts.TypeNode): string {
  const type = node.getText().replace(/\breadonly |\s*\| undefined$/g, '');
  return type.replace(/^\((\(.*)\)$/, '$1');
}

/** 10000000 → 10,000,000. */
function grouped(value: string): string {
  return /^\d+$/.test(value) ? value.replace(/\B(?=(?:\d{3})+$)/g, ',') : value;
}

function commentOf(node: ts.JSDoc | ts.JSDocTag): string {
  return (ts.getTextOfJSDocComment(node.comment) ?? '').replace(/\s+/g, ' ').trim();
}

/** `It waits so long; default 5. Then it ends.` → the text without the default, and `5`. */
function splitDefault(comment: string): { text: string; default: string } {
  const found = /(?:^|[;,.] )default:? (.+?)(?:\. |\.$|; )/i.exec(comment);
  if (found === null) return { text: comment, default: '' };
  const before = comment.slice(0, found.index);
  const after = comment.slice(found.index + found[0].length);
  const text = [before === '' ? '' : `${before}.`, after].filter((it) => it !== '').join(' ');
  return { text, default: found[1] as string };
}

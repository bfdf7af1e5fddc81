/**
 * Adds calls of `MachineWatch` to the text of a machine's file, without moving any line. A site is
 * a call of `createMachine`, and a factory is a function or class member that contains a site.
 */
import type { SyntaxNode, SyntaxPath } from '../../../runtime/loader/syntax.js';
import { ShapeInputs } from './shape-inputs.js';

/** The texts to insert before and after a node. */
type Wrapper = readonly [before: string, after: string];

const MEMBER = /^Class(Private)?(Method|Property)$/;
const RECOVERABLE_STATEMENT = /^(Expression|If|While|For|ForOf|ForIn)Statement$/;
const TYPE = /^TS(Type(?!Assertion)|Interface|Declare|ExpressionWith|Index|FunctionType|Tuple)/;
const json = JSON.stringify;

export function markFactories(source: string, program: SyntaxPath): string {
  const marks = new Marks(source, program);
  const inserts: [position: number, text: string][] = [];
  const wrappers = new Map<SyntaxNode, Wrapper[]>();
  program.traverse({
    enter(path) {
      const own = marks.wrappersOf(path).filter((it) => it !== undefined);
      wrappers.set(path.node, own);
      for (const [before] of own) inserts.push([path.node.start, before]);
    },
    exit({ node }) {
      for (const [, after] of wrappers.get(node)?.toReversed() ?? [])
        inserts.push([node.end, after]);
    },
  });
  inserts.sort(([a], [b]) => a - b);
  const parts = inserts.map(
    ([start, text], at) => text + source.slice(start, inserts[at + 1]?.[0]),
  );
  return `${marks.prologue()}${source.slice(0, inserts[0]?.[0])}${parts.join('')}`;
}

class Marks {
  readonly #source: string;
  readonly #sites: SyntaxNode[] = [];
  /** By site. */
  readonly #inputs: ShapeInputs[] = [];
  /** The first line of each name that the file uses without a declaration. */
  readonly #globals = new Map<string, number>();
  /** The uses of variables that are initialized from the environment. */
  readonly #settings: SyntaxNode[] = [];

  constructor(source: string, program: SyntaxPath) {
    this.#source = source;
    const enter = (path: SyntaxPath): void => {
      if (path.node.type === 'Identifier' && path.isReferenced()) this.#noteName(path);
      if (!isSite(path)) return;
      this.#inputs.push(new ShapeInputs(path.get('arguments')[0] as SyntaxPath));
      const { parent, parentPath } = path;
      this.#sites.push(parent.property?.name === 'provide' ? parentPath.parent : path.node);
    };
    program.traverse({ enter });
  }

  #noteName(path: SyntaxPath): void {
    const { name = '', loc } = path.node;
    const declaration = path.scope.getBinding(name)?.path.node;
    if (declaration !== undefined) {
      const { init } = declaration;
      if (init && /^[\w.(]*\.env\b/.test(this.#textOf(init))) this.#settings.push(path.node);
    } else if (!this.#globals.has(name) && !path.findParent((it) => TYPE.test(it.node.type))) {
      const isValue = path.key === 'expression' || !/^(TS|Export|Private)/.test(path.parent.type);
      if (isValue) this.#globals.set(name, loc.start.line);
    }
  }

  #textOf({ start, end }: SyntaxNode): string {
    return this.#source.slice(start, end);
  }

  prologue(): string {
    const lines = this.#sites.map(({ callee, loc }) => (callee?.property?.loc ?? loc).start.line);
    const globals = [...this.#globals].map(([name, line]) => {
      return `[${json(name)}, ${line}, () => ${name}]`;
    });
    return `__watch.start(${json(lines)}, [${globals}]);`;
  }

  /** The outermost wrapper comes first. */
  wrappersOf(path: SyntaxPath): (Wrapper | undefined)[] {
    const site = this.#sites.indexOf(path.node);
    if (site >= 0) return [[` __watch.created(${site}, ${json(nameAround(path))}, `, ')']];
    return [
      ...this.#factories(path),
      this.#branch(path),
      ...this.#operands(path),
      this.#recovery(path),
      this.#shapeInput(path),
    ];
  }

  #sitesWith(kind: keyof ShapeInputs, node: SyntaxNode): number[] {
    return this.#inputs.flatMap((it, site) => (it[kind].has(node) ? site : []));
  }

  #shapeInput({ node }: SyntaxPath): Wrapper | undefined {
    if (this.#sitesWith('delays', node).length > 0) {
      return [`__watch.delay(${json(this.#textOf(node))}, `, ')'];
    }
    const sites = this.#sitesWith('decisions', node);
    if (sites.length === 0) return undefined;
    return [` __watch.decision(${json(sites)}, ${node.loc.start.line}, __watch.uses.count, `, ')'];
  }

  #sitesIn(range: Pick<SyntaxNode, 'start' | 'end'> | null | undefined): number[] {
    return this.#sites.flatMap(({ start, end }, at) => {
      return range && range.start <= start && end <= range.end ? at : [];
    });
  }

  /** Registers each factory at the place where the running code defines it. */
  #factories(path: SyntaxPath): Wrapper[] {
    const { node, parentPath } = path;
    const isFactory = (it: SyntaxPath): boolean => this.#sitesIn(it.node).length > 0;
    const register = (it: SyntaxPath, call: string): string =>
      ` __watch.factory(${json(this.#sitesIn(it.node))}, (it) => ${call}, `;
    const plain = (it: SyntaxPath): string => register(it, `it(${argumentsOf(it)})`);
    if (path.key === 0 && /^(Program|BlockStatement|TSModuleBlock)$/.test(path.parent.type)) {
      // Declarations are hoisted, so they are registered before the first statement.
      return parentPath
        .get('body')
        .map((it) => (it.node.declaration ? it.get('declaration') : it))
        .filter((it) => it.node.type === 'FunctionDeclaration' && it.node.id && isFactory(it))
        .map((it) => [`;${plain(it)}${it.node.id?.name});`, '']);
    }
    if (!isFactory(path)) return [];
    if (node.type.endsWith('FunctionExpression')) return [[plain(path), ')']];
    if (node.type === 'FunctionDeclaration' && !node.id) return [[plain(path), ');']];
    if (node.type === 'ObjectExpression') {
      const methods = path.get('properties').filter((it) => it.node.params && isFactory(it));
      return methods.map((it) => [register(it, `it${this.#memberCall(it)}`), ')']);
    }
    if (!MEMBER.test(node.type)) return [];
    const init = parentPath.get('body').findLast((it) => it.node.kind === 'constructor');
    const construct = `new it(${init ? argumentsOf(init) : "__watch.argument('options', [])"})`;
    const owner = node.static ? 'it' : `__watch.instance(it, () => ${construct})`;
    const isConstructed = !node.static && (!node.params || node.kind === 'constructor');
    const call = isConstructed ? construct : owner + this.#memberCall(path);
    return [['', `; static {${register(path, call)}this); }`]];
  }

  #memberCall(path: SyntaxPath): string {
    const { key, computed, kind } = path.node;
    const name = this.#source.slice(key?.start, key?.end);
    const access = computed || key?.value !== undefined ? `[${name}]` : `.${name}`;
    return kind === 'method' ? `${access}(${argumentsOf(path)})` : access;
  }

  /** Steers a factory past its checks of the arguments, and into the branch with the site. */
  #branch(path: SyntaxPath): Wrapper | undefined {
    const { consequent, alternate, end, type } = path.parent;
    if (path.key !== 'test' || !/^(If|Conditional)/.test(type)) return undefined;
    const last = Array.isArray(consequent?.body) ? consequent.body.at(-1) : consequent;
    const rest = { start: end, end: path.getFunctionParent()?.node.end ?? 0 };
    const skipped = /^(Return|Throw)/.test(last?.type) ? this.#sitesIn(rest) : [];
    const lists = [this.#sitesIn(consequent), [...this.#sitesIn(alternate), ...skipped]];
    return lists.flat().length > 0 ? [` __watch.branch(...${json(lists)}) ?? (`, ')'] : undefined;
  }

  /** Steers a factory into a `case`, or to the right side of `&&`, `||`, `??` or `??=`. */
  #operands({ node, key, parent }: SyntaxPath): Wrapper[] {
    const steer = (to: SyntaxNode | undefined, code: string, [before, after] = [', (', '))']) => {
      const sites = this.#sitesIn(to);
      const wrapper: Wrapper = [` __watch.steer(${json(sites)}, () => ${code}${before}`, after];
      return sites.length === 0 || code.includes('\n') ? [] : [wrapper];
    };
    if (key === 'discriminant') {
      return (
        parent.cases?.flatMap((it) => steer(it, it.test ? this.#textOf(it.test) : 'NaN')) ?? []
      );
    }
    if (key === 'left' && parent.type === 'LogicalExpression') {
      return steer(parent.right, parent.operator === '&&' ? 'true' : 'null');
    }
    if (!node.left || (node.operator !== '??=' && node.operator !== '||=')) return [];
    return steer(node.right, `${this.#textOf(node.left)} = null`, [') ?? (', ')']);
  }

  /** Lets the top level and the factories continue after code that a stand-in has broken. */
  #recovery(path: SyntaxPath): Wrapper | undefined {
    const { node, parent, key } = path;
    const isValue = key === 'init' ? parent.id : key === 'value' && parent.key?.name === 'context';
    if (!isValue && !RECOVERABLE_STATEMENT.test(node.type)) return undefined;
    const owner = path.getFunctionParent();
    if (owner !== null && this.#sitesIn(owner.node).length === 0) return undefined;
    const text = this.#textOf(node);
    if (this.#sitesIn(node).length > 0 || /\bsuper\(/.test(text)) return undefined;
    const { line } = node.loc.start;
    const hasSetting = this.#settings.some((it) => node.start <= it.start && it.end <= node.end);
    const use = hasSetting ? '__watch.uses.count++' : '0';
    if (isValue) {
      // A wrapped function or class would lose its name.
      if (/Function|Class|Identifier|Pattern/.test(node.type)) return undefined;
      if (/\b(await|yield)\b/.test(text)) return undefined;
      return [`__watch.value(${line}, ${json(nameAround(path))}, () => (${use}, `, '))'];
    }
    if (parent !== owner?.node.body && parent.type !== 'Program') return undefined;
    const sites = json(this.#sitesWith('changes', node));
    const recover = `catch (error) { __watch.recover(${line}, __uses, error, ${sites}); }`;
    return [`;try { var __uses = __watch.uses.count; ${use}; `, `} ${recover}`];
  }
}

/** A function or method of the file that has the name `createMachine` is not XState's. */
function isSite({ node: { callee, arguments: given }, scope }: SyntaxPath): boolean {
  if (callee === undefined || given?.length === 0) return false;
  if (callee.object?.type === 'ThisExpression') return false;
  const { imported, params, init } = scope.getBinding(callee.name)?.path.node ?? {};
  const { name } = imported ?? callee.property ?? callee;
  return name === 'createMachine' && !params && !init?.params;
}

/** Returns the nearest name that says more than `machine`. */
function nameAround(path: SyntaxPath | null): string {
  if (path === null) return 'default';
  const name = path.node.id?.name ?? path.node.key?.name ?? 'machine';
  const isVague = /^(_|make|create|get|build)?(state)?machine$|^(constructor|setup|src)$/i;
  return isVague.test(name) ? nameAround(path.parentPath) : name;
}

/** Returns the code for a factory's arguments. A parameter or field keeps its default value. */
function argumentsOf(factory: SyntaxPath): string {
  const optional = new Set<string | undefined>();
  const enter = (path: SyntaxPath): void => {
    const { type, left, operator } = path.node;
    if (path.getFunctionParent() !== factory) return;
    if (type === 'AssignmentPattern') optional.add(path.parent.key?.name);
    if (operator === '??' || operator === '||') optional.add(left?.property?.name ?? left?.name);
  };
  factory.traverse({ enter });
  optional.delete(undefined);
  const parameters = (factory.node.params ?? []).filter((it) => it.name !== 'this');
  const values = parameters.map((it) => {
    const { type, name = 'options', optional: mayOmit } = it.parameter ?? it;
    if (type === 'AssignmentPattern' || mayOmit || optional.has(name)) return 'undefined';
    return `__watch.argument(${json(name)}, ${json([...optional])})`;
  });
  return values.join(', ');
}

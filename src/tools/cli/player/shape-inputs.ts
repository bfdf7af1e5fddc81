/**
 * Finds the code that decides which states and transitions a machine gets. A stand-in leaves no
 * trace in the configuration when it only decides a condition or a loop, so `MachineWatch` checks
 * this code while it runs. The search follows variables and functions within one file.
 */
import type { SyntaxNode, SyntaxPath } from '../../../runtime/loader/syntax.js';

/** The fields of a configuration that add no state or transition. */
const OTHER_FIELD =
  /^(context|input|output|meta|types|entry|exit|actions|guard|src|id|systemId|description|tags)$/;
/** These functions call their callback at once. */
const CALLER = /^(map|flatMap|forEach|filter|find|some|every|reduce|from|useMemo)$/;
const READ = /^(Identifier|(Optional)?(Member|Call)Expression)$/;
/** An expression with such a parent can be wrapped in a call without a change of meaning. */
const WRAPPABLE_PARENT = new RegExp(
  '^((Binary|Logical|Conditional|Unary|Await|TSAs|(Optional)?(Member|Call))Expression|' +
    '(If|For|While|Switch|Return)Statement|VariableDeclarator|ObjectProperty|TemplateLiteral)$',
);

export class ShapeInputs {
  /** The expressions whose values go into a condition, or choose whether a callback runs. */
  readonly decisions = new Set<SyntaxNode>();
  /** The statements that change a part of the configuration. */
  readonly changes = new Set<SyntaxNode>();
  /** The computed keys of `after`. */
  readonly delays = new Set<SyntaxNode>();
  readonly #visited = { value: new Set<SyntaxNode>(), decision: new Set<SyntaxNode>() };

  constructor(config: SyntaxPath) {
    this.#visit(config, 'value');
  }

  #visit(path: SyntaxPath, outer: 'value' | 'decision'): void {
    const { node } = path;
    const role = isDecision(path) ? 'decision' : outer;
    if (this.#visited[role].has(node) || isIrrelevant(path)) return;
    this.#visited[role].add(node);
    if (path.key === 'key' && path.parent.computed && tableOf(path.parentPath) === 'after') {
      this.delays.add(node);
      return;
    }
    if (role === 'decision' && isWrappable(path)) this.decisions.add(node);
    for (const child of childrenOf(path)) this.#visit(child, role);
    const binding = path.isReferencedIdentifier() ? path.scope.getBinding(node.name) : undefined;
    if (binding === undefined || binding.kind === 'module') return;
    this.#visit(binding.path, role);
    const uses = binding.referencePaths.flatMap((it) => changeThrough(it) ?? []);
    for (const change of [...binding.constantViolations, ...uses]) {
      this.#visit(change, role);
      // The conditions, loops and calls around a change decide whether the change happens.
      for (let at = change; at.parentPath && at.node !== binding.scope.block; at = at.parentPath) {
        this.changes.add(at.node);
        const controls = childrenOf(at).filter((it) => isDecision(it) || it.key === 'callee');
        for (const control of controls) this.#visit(control, 'decision');
      }
    }
  }
}

function childrenOf(path: SyntaxPath): SyntaxPath[] {
  return Object.entries(path.node)
    .filter(([key, value]) => !/Comments$/.test(key) && [value].flat().some((it) => it?.type))
    .flatMap(([key]) => path.get(key as 'body'))
    .filter((it) => it.node);
}

function isDecision({ node, key, parent }: SyntaxPath): boolean {
  if (key === 'test' || key === 'discriminant') return true;
  if (parent.type === 'LogicalExpression') return key === 'left';
  // An environment variable is undefined, and so leaves no trace even as a name.
  return /^[!=<>]=*$/.test(parent.operator ?? '')
    ? parent.type !== 'AssignmentExpression'
    : node.object?.property?.name === 'env';
}

function isIrrelevant(path: SyntaxPath): boolean {
  const { node, key, parent } = path;
  if (/^TS(?!As|Satisfies|NonNull|TypeAssertion)|^Decorator/.test(node.type)) return true;
  if (key === 'callee' && parent.type === 'NewExpression') return true;
  if (node.params) {
    // Any other function may be a guard, whose unchanged code is its label.
    const uses = path.scope.getBinding((parent.id ?? node.id)?.name)?.referencePaths ?? [];
    return ![path, ...uses].some(isCalled);
  }
  if (parent.type !== 'ObjectExpression' || node.computed) return false;
  // A state or an event may have the name of such a field.
  return OTHER_FIELD.test(node.key?.name ?? '') && !/^(states|on)$/.test(tableOf(path) ?? '');
}

function isCalled({ key, parent: { callee } }: SyntaxPath): boolean {
  return key === 'callee' || CALLER.test((callee?.property ?? callee)?.name ?? '');
}

/** Returns the name of the field or variable whose object has this property. */
function tableOf({ parentPath: { parent } }: SyntaxPath): string | undefined {
  return (parent.key ?? parent.id)?.name;
}

function isWrappable(path: SyntaxPath): boolean {
  const { node, key, parent, parentPath } = path;
  if (!READ.test(node.type) || !WRAPPABLE_PARENT.test(parent.type)) return false;
  if (parent.shorthand || parent.operator === 'delete' || !path.isReferenced()) return false;
  if (parentPath.parent.type === 'ObjectPattern') return false;
  if (parent.type === 'TSAsExpression' && !parentPath.isReferenced()) return false;
  // A method needs its object, and the bundler must still recognize `require`.
  if (key === 'callee') return node.type === 'Identifier' && node.name !== 'require';
  return key !== 'object' || !node.type.startsWith('Optional');
}

/** Returns the expression that may change a variable's object: `a.b = …`, `a.push()` or `f(a)`. */
function changeThrough({ key, parent, parentPath }: SyntaxPath): SyntaxPath | undefined {
  if (key === 'object' || /^TS(As|NonNull)/.test(parent.type)) return changeThrough(parentPath);
  const isAssigned = key === 'left' && parent.type === 'AssignmentExpression';
  const isPassed = key === 0 || (key === 'callee' && parent.callee?.object !== undefined);
  const isCall = isPassed && parent.callee && parentPath.parent.type === 'ExpressionStatement';
  return isAssigned || isCall || parent.operator === 'delete' ? parentPath : undefined;
}

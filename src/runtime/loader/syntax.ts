/** The parts of Babel's syntax tree that Conclave uses. jiti has Babel, but not Babel's types. */

type ChildKey =
  | ('source' | 'meta' | 'callee' | 'expression' | 'argument' | 'object' | 'property' | 'left')
  | ('right' | 'test')
  | ('id' | 'key' | 'init' | 'imported' | 'declaration' | 'parameter' | 'consequent' | 'alternate');

export interface SyntaxNode extends Readonly<Partial<Record<ChildKey, SyntaxNode>>> {
  readonly type: string;
  readonly name?: string;
  readonly value?: unknown;
  readonly quasis?: readonly { readonly value: { readonly cooked?: string } }[];
  readonly importKind?: string;
  readonly await?: boolean;
  readonly arguments?: readonly SyntaxNode[];
  readonly start: number;
  readonly end: number;
  readonly kind?: string;
  readonly operator?: string;
  readonly static?: boolean;
  readonly computed?: boolean;
  readonly optional?: boolean;
  readonly params?: readonly SyntaxNode[];
  readonly shorthand?: boolean;
  readonly cases?: readonly SyntaxNode[];
  decorators?: unknown;
  readonly loc: { readonly start: { readonly line: number } };
  body?: unknown;
}

export interface SyntaxPath {
  readonly node: SyntaxNode;
  readonly parent: SyntaxNode;
  readonly parentPath: SyntaxPath;
  /** The field of the parent that has the node, or the node's position in a list. */
  readonly key: string | number;
  readonly scope: { getBinding(name: string | undefined): Binding | undefined };
  get(key: 'body' | 'properties' | 'arguments'): SyntaxPath[];
  get(key: ChildKey): SyntaxPath;
  isReferenced(): boolean;
  isReferencedIdentifier(): boolean;
  findParent(test: (path: SyntaxPath) => boolean): SyntaxPath | null;
  addComment(side: 'leading', text: string): void;
  replaceWith(node: object): void;
  getFunctionParent(): SyntaxPath | null;
  traverse(visitor: { enter(path: SyntaxPath): void; exit?(path: SyntaxPath): void }): void;
}

/** A declared name. */
interface Binding {
  readonly kind: string;
  /** The declaration. */
  readonly path: SyntaxPath;
  readonly scope: { readonly block: SyntaxNode };
  readonly referencePaths: readonly SyntaxPath[];
  /** The assignments. */
  readonly constantViolations: readonly SyntaxPath[];
}

/**
 * The compiler renames an imported `Tier` to `_kinds.Tier`. This plugin adds the user's name as a
 * comment, from which the label of a guard restores it. A member of `import * as` gets a comment
 * too, unless a condition or an operator shows that the member is optional.
 */
export const IMPORT_NAMES = {
  pre({ path: program }: { path: SyntaxPath }): void {
    const optional = new Set<string>();
    const enter = (path: SyntaxPath): void => {
      const { name } = path.node;
      const binding = path.isReferencedIdentifier() ? path.scope.getBinding(name) : undefined;
      const type = binding?.path.node.type ?? '';
      if (/^Import(Default)?Specifier$/.test(type)) path.addComment('leading', `import:${name}`);
      const { parent, parentPath } = path;
      if (type !== 'ImportNamespaceSpecifier' || parent.type !== 'MemberExpression') return;
      const member = `${name}.${parent.property?.name}`;
      if (/^(If|Conditional|Logical|Unary|Binary|Optional)/.test(parentPath.parent.type))
        optional.add(member);
      if (!parent.computed && !optional.has(member))
        parentPath.addComment('leading', `import:${member}`);
    };
    program.traverse({ enter });
  },
};

/** The argument of a plugin. */
export interface Babel {
  readonly types: { traverseFast(root: SyntaxNode, visit: (node: SyntaxNode) => void): void };
}

/** The parts of Babel's syntax tree that Conclave uses. jiti has Babel, but not Babel's types. */

type ChildKey =
  | ('source' | 'meta' | 'callee' | 'expression' | 'argument' | 'object' | 'property' | 'left')
  | ('id' | 'key' | 'init' | 'imported' | 'declaration' | 'parameter' | 'consequent' | 'alternate');

export interface SyntaxNode extends Readonly<Partial<Record<ChildKey, SyntaxNode>>> {
  readonly type: string;
  readonly name?: string;
  readonly value?: unknown;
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
  readonly scope: { getBinding(name: string | undefined): { path: SyntaxPath } | undefined };
  get(key: 'body' | 'properties'): SyntaxPath[];
  get(key: ChildKey): SyntaxPath;
  replaceWith(node: object): void;
  getFunctionParent(): SyntaxPath | null;
  traverse(visitor: { enter(path: SyntaxPath): void; exit?(path: SyntaxPath): void }): void;
}

/** The argument of a plugin. */
export interface Babel {
  readonly types: { traverseFast(root: SyntaxNode, visit: (node: SyntaxNode) => void): void };
}

/** The parts of Babel's syntax tree that Conclave uses. jiti has Babel, but not Babel's types. */

type ChildKey =
  | ('source' | 'meta' | 'callee' | 'expression' | 'argument' | 'object' | 'property' | 'left')
  | ('right' | 'test' | 'local' | 'exported')
  | ('id' | 'key' | 'init' | 'imported' | 'declaration' | 'parameter' | 'consequent' | 'alternate');

export interface SyntaxNode extends Readonly<Partial<Record<ChildKey, SyntaxNode>>> {
  readonly type: string;
  readonly name?: string;
  readonly value?: unknown;
  readonly quasis?: readonly { readonly value: { readonly cooked?: string } }[];
  readonly importKind?: string;
  readonly exportKind?: string;
  readonly await?: boolean;
  readonly arguments?: readonly SyntaxNode[];
  readonly specifiers?: readonly SyntaxNode[];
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
  readonly scope: { getBinding(name: string | undefined): Binding | undefined; crawl(): void };
  get(key: 'body' | 'properties' | 'arguments'): SyntaxPath[];
  get(key: ChildKey): SyntaxPath;
  getOuterBindingIdentifiers(): Record<string, SyntaxNode>;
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

/** Returns the message of an error from Babel, without the file, the position and the excerpt. */
export function problemOf(error: Error): string {
  return String(error.message).replace(/^.*?: | \(\d+:\d+\).*|\n.*/gs, '');
}

/** The argument of a plugin. */
export interface Babel {
  readonly types: { traverseFast(root: SyntaxNode, visit: (node: SyntaxNode) => void): void };
}

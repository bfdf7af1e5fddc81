/** Keeps the names of imports in the player's compiled code. */
import type { SyntaxPath } from '../../../runtime/loader/syntax.js';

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

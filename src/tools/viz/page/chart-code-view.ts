/** The link to the source of a state or transition, and the dialog that shows the code. */
import type { Excerpt } from '../model/chart-code.js';
import { button, h } from './dom.js';

/** Returns undefined if there is no source. */
export function sourceLink(title: string, excerpts: readonly Excerpt[]): HTMLElement | undefined {
  const [first] = excerpts;
  if (first === undefined) return undefined;
  const label = `${first.file.split('/').at(-1)}:${first.line}`;
  return button(label, () => showCode(title, excerpts), {
    class: 'source-link',
    title: `Show the code in ${first.file}`,
  });
}

function showCode(title: string, excerpts: readonly Excerpt[]): void {
  const close = button('×', () => dialog.close(), { 'aria-label': 'Close the code' });
  const dialog: HTMLDialogElement = h(
    'dialog',
    { class: 'chart-code', 'aria-label': 'Source code', onclose: () => dialog.remove() },
    h('div', { class: 'head' }, h('h2', {}, title), close),
    ...excerpts.map(figureOf),
  );
  document.body.append(dialog);
  dialog.showModal();
}

function figureOf({ file, line, code }: Excerpt): HTMLElement {
  const lines = code.split('\n').map((text, at) => {
    const isComment = /^\s*(\/\/|\/?\*)/.test(text);
    return h('span', { 'data-line': line + at, class: isComment && 'comment' }, `${text}\n`);
  });
  return h('figure', {}, h('figcaption', {}, `${file}:${line}`), h('pre', {}, ...lines));
}

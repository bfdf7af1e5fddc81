/** The page of `charts --watch`: an empty gallery that fetches each new drawing. */
import { toGallery } from '../../charts/index.js';

/** The document that the page polls. */
export interface WatchStatus {
  /** The number of successful drawings so far. */
  readonly version: number;
  readonly text: string;
  readonly isError: boolean;
}

/** The status is fixed to the window, so it is always visible and never moves the drawing. */
const STYLE = `
html { overflow-anchor: none; }
body { padding-bottom: 50px; }
#watch-status {
  position: fixed; right: 12px; bottom: 12px; z-index: 1; max-width: calc(100% - 24px);
  max-height: 45vh; overflow: auto; padding: 4px 10px; border: 1px solid var(--line);
  border-radius: 8px; background: var(--card); color: var(--soft); font-size: 13px;
  white-space: pre-wrap; overflow-wrap: anywhere;
}
#watch-status.error {
  left: 12px; padding: 12px 16px; border: 2px solid var(--chosen); color: var(--ink);
  font: 14px/1.5 ui-monospace, Menlo, Consolas, monospace;
}
main:has(~ .error) { opacity: 0.55; }
`;

/** The script sets the status as `textContent`, so markup in an error stays text. */
const SCRIPT = `
const POLL_MS = 250;
const status = document.querySelector('body > #watch-status');
const viewIn = (section) => section.querySelector('.view:not([hidden])');

function replaceGallery(html) {
  const next = new DOMParser().parseFromString(html, 'text/html');
  const { scrollX, scrollY } = window;
  const before = new Map([...document.querySelectorAll('section')].map((section) => {
    const { dataset, scrollLeft, scrollTop } = viewIn(section);
    return [section.id, [dataset.view, scrollLeft, scrollTop]];
  }));
  for (const tag of ['header', 'main']) {
    document.querySelector(tag).replaceWith(next.querySelector(tag));
  }
  new Function(next.querySelector('body > script').textContent)();
  for (const section of document.querySelectorAll('section')) {
    if (!before.has(section.id)) continue;
    const [view, left, top] = before.get(section.id);
    section.querySelector('button[data-view="' + view + '"]')?.click();
    viewIn(section).scrollTo(left, top);
  }
  scrollTo(scrollX, scrollY);
}

function show({ text, isError }) {
  if (status.textContent !== text) status.textContent = text;
  status.classList.toggle('error', isError);
}

for (let version = 0; ; await new Promise((resolve) => setTimeout(resolve, POLL_MS))) {
  try {
    const latest = await (await fetch('status')).json();
    if (latest.version !== version) replaceGallery(await (await fetch('gallery')).text());
    version = latest.version;
    show(latest);
  } catch {
    const text = 'conclave charts --watch has stopped. Run it again, and open its new address.';
    show({ text, isError: true });
  }
}
`;

export async function watchPage(): Promise<string> {
  const status = '<div id="watch-status" role="status"></div>';
  return (await toGallery([]))
    .replace('</head>', `<style>${STYLE}</style></head>`)
    .replace('</body>', `${status}<script type="module">${SCRIPT}</script></body>`);
}

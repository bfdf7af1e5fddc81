/** The style sheet and the script of the gallery page. */

export const GALLERY_STYLE = `
:root {
  color-scheme: light dark;
  --back: #f4f6f9; --card: #ffffff; --ink: #1d2433; --soft: #5b6577; --line: #d5dae3;
  --link: #1a5fd0; --chosen: #c2410c;
}
@media (prefers-color-scheme: dark) {
  :root {
    --back: #05080c; --card: #0d1117; --ink: #e6e9ef; --soft: #a9b3c3; --line: #2c3542;
    --link: #79b8ff; --chosen: #ffab5e;
  }
}
* { box-sizing: border-box; }
body {
  margin: 0 auto; max-width: 1360px; padding: 0 20px 20px; background: var(--back);
  color: var(--ink); font: 15px/1.4 system-ui, sans-serif;
}
header, nav, .head { display: flex; flex-wrap: wrap; align-items: baseline; gap: 6px 16px; }
header { padding: 16px 0; }
h1, h2, h3, p { margin: 0; overflow-wrap: anywhere; }
h1 { font-size: 22px; }
h2 { font-size: 19px; }
h3 { font-size: 16px; }
p { color: var(--soft); }
a { color: var(--link); overflow-wrap: anywhere; }
section {
  margin-bottom: 20px; border: 1px solid var(--line); border-radius: 10px;
  background: var(--card); scroll-margin: 12px;
}
.head { padding: 10px 16px; border-bottom: 1px solid var(--line); }
.views { display: flex; gap: 6px; margin-left: auto; }
button {
  padding: 5px 12px; border: 1px solid var(--line); border-radius: 6px; background: none;
  color: inherit; font: inherit; cursor: pointer;
}
button[aria-pressed="true"] { background: var(--link); color: var(--card); }
.body { display: grid; grid-template-columns: minmax(0, 3fr) minmax(0, 2fr); }
.view { padding: 12px; overflow: auto; }
.drawing { margin: 0 auto; }
.drawing svg { display: block; width: 100%; height: auto; }
.narrow { display: none; }
aside { padding: 14px 16px; border-left: 1px solid var(--line); overflow: auto; }
aside ul { margin: 10px 0 0; padding: 0; list-style: none; min-width: max-content; }
aside li {
  padding: 3px 0; border-top: 1px solid var(--line); white-space: pre;
  font: 12px/1.4 ui-monospace, Menlo, Consolas, monospace;
}
section aside { max-height: 480px; }
.stacked .body { display: block; }
.stacked aside { border-left: 0; border-top: 1px solid var(--line); }
.stacked aside.open {
  position: sticky; bottom: 0; max-height: 34vh; border-radius: 0 0 10px 10px;
  background: var(--card);
}
.chart .words { pointer-events: none; }
.chart [tabindex] { cursor: pointer; outline: none; }
.chart .state:is(:hover, :focus-visible, .chosen):not(.root) > rect:first-child,
.chart .arrow:is(:hover, :focus-visible, .chosen) > .edge {
  stroke: var(--chosen); stroke-width: 2.2;
}
.chart .arrow:is(:hover, :focus-visible, .chosen) :is(.tip, text),
.chart .label:is(:hover, :focus-visible, .chosen) > text { fill: var(--chosen); }
.chart .arrow:focus-visible rect, .chart :is(.label, .root):focus-visible > rect {
  stroke: var(--chosen);
}
@media (max-width: 560px) {
  body { padding: 0 4px 4px; }
  header { padding: 12px; }
  .view { padding: 8px 0; }
  .wide { display: none; }
  .narrow { display: block; }
}
`;

/** The script sets only `textContent`, so markup in a name stays text. */
export const GALLERY_SCRIPT = `
const small = matchMedia('(max-width: 1100px)');
const element = (tag, text) => Object.assign(document.createElement(tag), { textContent: text });

for (const section of document.querySelectorAll('section')) {
  const aside = section.querySelector('aside');
  const hint = aside.firstElementChild;

  // The details go under a drawing that needs the whole width.
  const arrange = () => {
    const view = section.querySelector('.view:not([hidden])');
    section.classList.toggle('stacked', small.matches || view.dataset.view === 'full');
    if (view.scrollWidth > view.clientWidth) section.classList.add('stacked');
  };
  const clear = () => {
    for (const old of section.querySelectorAll('.chosen')) old.classList.remove('chosen');
    aside.replaceChildren(hint);
    aside.classList.remove('open');
  };
  const choose = (target) => {
    const { state, arrow, from, sources, to } = target.dataset;
    let key = 'edge ' + (sources ?? from) + '>' + to;
    if (state !== undefined) key = 'state ' + state;
    if (arrow !== undefined) key = 'arrow ' + arrow;
    const data = target.closest('.view').querySelector('script').textContent;
    const { title, description, lines } = JSON.parse(data)[key];
    const list = element('ul', '');
    list.append(...lines.map((line) => element('li', line)));
    clear();
    target.classList.add('chosen');
    aside.replaceChildren(element('h3', title), element('p', description), list);
    aside.classList.add('open');
  };
  const show = (name) => {
    for (const it of section.querySelectorAll('[data-view]')) {
      if (it.matches('button')) it.setAttribute('aria-pressed', it.dataset.view === name);
      else it.hidden = it.dataset.view !== name;
    }
    clear();
    arrange();
  };

  section.addEventListener('click', ({ target }) => {
    const [button, part] = [target.closest('button'), target.closest('g[tabindex]')];
    if (button !== null) show(button.dataset.view);
    else if (part !== null) choose(part);
    else if (target.closest('.view') !== null) clear();
  });
  section.addEventListener('keydown', (event) => {
    if (event.key === 'Escape') clear();
    if (!event.target.matches('g[tabindex]') || !['Enter', ' '].includes(event.key)) return;
    event.preventDefault();
    choose(event.target);
  });
  addEventListener('resize', arrange);
  arrange();
}
`;

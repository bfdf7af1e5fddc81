/** The style sheet of the HTML report, with light and dark themes. */

export const PAGE_STYLE = `
:root { color-scheme: light dark; --page: #ffffff; --panel: #f6f7f9; --ink: #1b2230;
  --faint: #5a6475; --line: #d9dee6; --row: #f3f5f8; --read: #cfe3fb; --read-edge: #3f7fc4;
  --write: #fbe0b8; --write-edge: #b06a00; --remove: #e3dcf5; --remove-edge: #7355b8;
  --bad: #ffd9d6; --bad-edge: #c4201b; --good: #17703a; --order: #2b7a4b; --focus: #0b57d0; }
@media (prefers-color-scheme: dark) { :root { --page: #10141b; --panel: #181e28; --ink: #e4e8ef;
  --faint: #98a3b5; --line: #2c3542; --row: #151b24; --read: #17375c; --read-edge: #6cb0f5;
  --write: #4d3610; --write-edge: #eab04d; --remove: #362a58; --remove-edge: #b49cf0;
  --bad: #5c1a1c; --bad-edge: #ff7b74; --good: #5cd08a; --order: #5fd093; --focus: #8ab4ff; } }
* { box-sizing: border-box; }
[hidden] { display: none !important; }
body { margin: 0; background: var(--page); color: var(--ink);
  font: 14px/1.45 system-ui, sans-serif; }
header, main, footer { padding: 0 20px; max-width: 1800px; margin: 0 auto; }
h1 { font-size: 18px; margin: 18px 0 2px; overflow-wrap: anywhere; }
.verdict { font-weight: 600; }
.verdict.violation { color: var(--bad-edge); }
.verdict.linearizable { color: var(--good); }
.sub { color: var(--faint); margin: 0 0 12px; }
.bar { display: flex; flex-wrap: wrap; gap: 8px 14px; align-items: center; margin: 0 0 8px; }
.bar label { display: inline-flex; gap: 6px; align-items: center; color: var(--faint);
  max-width: 100%; }
.bar .group { display: inline-flex; gap: 4px; }
select, button { font: inherit; color: var(--ink); background: var(--panel);
  border: 1px solid var(--line); border-radius: 6px; padding: 4px 10px; min-width: 0; }
select { max-width: 360px; }
button { cursor: pointer; }
button:hover { border-color: var(--faint); }
:focus-visible { outline: 2px solid var(--focus); outline-offset: 1px; }
.chart { border: 1px solid var(--line); border-radius: 8px; overflow: hidden;
  background: var(--page); }
.scroll { max-height: 62vh; overflow-y: auto; overflow-x: hidden; position: relative; }
svg { display: block; width: 100%; font: 12px system-ui, sans-serif; touch-action: pan-y; }
svg text { fill: var(--ink); }
.plot { cursor: grab; }
.plot.dragged { cursor: grabbing; }
.axis text, .client { fill: var(--faint); }
.axis path { stroke: var(--line); }
.row { fill: var(--row); }
.op rect { stroke-width: 1.25; rx: 3px; }
.op.read rect { fill: var(--read); stroke: var(--read-edge); }
.op.write rect { fill: var(--write); stroke: var(--write-edge); }
.op.remove rect { fill: var(--remove); stroke: var(--remove-edge); }
.op.open rect { stroke-dasharray: 4 3; }
.op.failing rect { fill: var(--bad); stroke: var(--bad-edge); stroke-width: 2.5; }
.op.failing text { font-weight: 600; }
.op.outside { opacity: 0.5; }
.op:focus { outline: none; }
.op:focus rect, .op.chosen rect { stroke: var(--focus); stroke-width: 2.5; }
.op text { pointer-events: none; }
.order { fill: none; stroke: var(--order); stroke-width: 1.25; opacity: 0.55; }
.point { fill: var(--order); stroke: var(--page); stroke-width: 1; pointer-events: none; }
.point.before { opacity: 1; }
.point.after { opacity: 0.35; }
.instant { stroke: var(--bad-edge); stroke-width: 1.5; stroke-dasharray: 2 3; }
.instant-label { fill: var(--bad-edge) !important; font-weight: 600; }
.overview { border-top: 1px solid var(--line); cursor: pointer; }
.overview .density { fill: var(--faint); opacity: 0.35; }
.overview .window { fill: var(--focus); opacity: 0.14; stroke: var(--focus); }
.overview .mark { stroke: var(--bad-edge); stroke-width: 2; }
.columns { display: grid; grid-template-columns: minmax(0, 1fr) minmax(0, 1fr); gap: 16px;
  margin: 12px 0; }
@media (max-width: 860px) { .columns { grid-template-columns: minmax(0, 1fr); } }
.panel { background: var(--panel); border: 1px solid var(--line); border-radius: 8px;
  padding: 10px 14px;
  min-height: 150px; }
.panel h2 { font-size: 14px; margin: 0 0 6px; overflow-wrap: anywhere; }
.panel p { margin: 4px 0; }
dl { display: grid; grid-template-columns: max-content minmax(0, 1fr); gap: 2px 12px; margin: 0; }
dt { color: var(--faint); }
dd { margin: 0; overflow-wrap: anywhere; font-variant-numeric: tabular-nums; }
code, .words { font: 12.5px ui-monospace, SFMono-Regular, Menlo, Consolas, monospace; }
ol { margin: 0; padding: 0; list-style: none; max-height: 260px; overflow-y: auto; }
ol li { display: grid; grid-template-columns: 3.2em 4em minmax(0, 1fr) minmax(0, 0.8fr); gap: 8px;
  padding: 1px 4px; border-radius: 4px; cursor: pointer; overflow-wrap: anywhere; }
ol li .n, ol li .who { color: var(--faint); font-variant-numeric: tabular-nums; }
ol li.chosen { background: var(--read); }
ol li.stop { cursor: default; color: var(--bad-edge); font-weight: 600; display: block;
  padding-top: 4px; }
.legend { display: flex; flex-wrap: wrap; gap: 4px 16px; color: var(--faint); margin: 8px 0 0; }
.legend span::before { content: ""; display: inline-block; width: 14px; height: 10px;
  margin-right: 6px;
  border: 1.25px solid; border-radius: 3px; }
.legend .read::before { background: var(--read); border-color: var(--read-edge); }
.legend .write::before { background: var(--write); border-color: var(--write-edge); }
.legend .remove::before { background: var(--remove); border-color: var(--remove-edge); }
.legend .open::before { border-style: dashed; }
.legend .failing::before { background: var(--bad); border: 2px solid var(--bad-edge); }
.legend .point::before { width: 9px; height: 9px; border-radius: 50%; background: var(--order);
  border: 0; }
footer { color: var(--faint); margin-bottom: 24px; }
kbd { font: 12px ui-monospace, monospace; border: 1px solid var(--line); border-radius: 4px;
  padding: 0 4px;
  background: var(--panel); }
`;

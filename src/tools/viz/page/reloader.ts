/**
 * The script that `conclave playground` adds to the page. It reloads the page after a save, and
 * shows errors. It is separate from the visualizer, so it survives an edit that throws on loading.
 */
import { BEFORE_RELOAD, type BuildStatus, STATUS_PATH } from '../model/build-status.js';
import { byId, h, setText } from './dom.js';

const POLL_MS = 150;
const STOPPED = {
  title: 'The playground has stopped, so this page does not show new edits.',
  text: 'To start it again: npm run playground',
};

const { version } = byId('reloader').dataset;
const title = h('b');
const text = h('pre', { tabindex: 0 });
const banner = h('section', { class: 'build-error', role: 'alert', hidden: true }, title, text);
byId('broken').before(banner);

let thrown: BuildStatus['error'];
window.addEventListener('error', ({ error }) => {
  if (error !== null) thrown ??= { title: 'The code has thrown an error.', text: String(error) };
});

async function poll(): Promise<void> {
  const status: BuildStatus = await fetch(STATUS_PATH)
    .then((response) => response.json())
    .catch(() => ({ version, error: STOPPED }));
  if (status.version !== version) {
    window.dispatchEvent(new Event(BEFORE_RELOAD));
    location.reload();
    return;
  }
  const error = status.error ?? thrown;
  banner.hidden = error === undefined;
  setText(title, error?.title ?? '');
  setText(text, error?.text ?? '');
  setTimeout(poll, POLL_MS);
}

void poll();

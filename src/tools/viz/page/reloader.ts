/**
 * The script that `conclave playground` adds to the page. It reloads the page after a save, and
 * shows errors. It is separate from the visualizer, so it survives an edit that throws on loading.
 */
import { byId } from './dom.js';
import { reloadOnSave } from './reload-on-save.js';

const banner = reloadOnSave(byId('reloader').dataset['version'], {
  title: 'The playground has stopped, so this page does not show new edits.',
  text: 'To start it again: npm run playground',
});
byId('panes').before(banner);

import { test } from 'tap';
import { nowText } from '../../../src/tools/viz/model/now-text.js';
import { Player } from '../../../src/tools/viz/model/player.js';
import {
  alone,
  HEAL,
  kill,
  lab,
  PLAIN,
  propose,
  timeOut,
} from '../../../src/tools/viz/stories/phrases.js';

/** Returns the sentences of the run so far, each once. */
function sentencesOf({ recording }: Player): string[] {
  return [...new Set(recording.events.map((_, at) => nowText({ recording, position: at + 1 })))];
}

test('now: the sentence follows an election, a commit and the loss of the majority', async (t) => {
  const player = new Player(lab(3, PLAIN));
  t.match(nowText(player), /^No leader is running/);
  for (const action of [
    timeOut('n1'),
    propose('n1', 'x=1'),
    alone(['n1'], 3),
    HEAL,
    kill('n2'),
    kill('n3'),
  ]) {
    player.act(action);
    player.advance(200_000);
  }
  const all = sentencesOf(player);
  t.ok(all.includes('n1 asks for votes in term 1: it has 1 and needs 2 of 3.'));
  t.same(all.slice(-3), [
    'n1 leads term 1, and is replicating entry 2 (x=1).',
    'The leader n1 has lost its majority, and cannot commit.',
    'n1 leads term 1, and has committed all its entries; n2 is down.',
  ]);
  t.match(nowText(player), /^A majority of the nodes is unavailable/);
});

test('now: the sentence gives the progress of a job, and the total of additions', async (t) => {
  const [job, ledger] = ['mapreduce-lab', 'exactly-once'].map((scenario) => {
    const player = new Player({ scenario, seed: '7', nodes: 3, isCalm: true });
    player.advance(90_000_000);
    return sentencesOf(player);
  });
  t.ok(job?.includes('The workers have finished 3 of 8 map tasks.'));
  t.equal(job?.at(-1), 'The job has succeeded.');
  t.match(ledger?.at(-1), /^The server’s total is (\d{4}), and the acknowledged .* sum to \1\.$/);
});

test('now: the sentence names a paused leader', async (t) => {
  const player = new Player(lab(3, PLAIN));
  player.act(timeOut('n1'));
  player.advance(200_000);
  player.act({ type: 'pause', actor: 'n1' });
  t.match(nowText(player), /^The leader n1 is paused/);
});

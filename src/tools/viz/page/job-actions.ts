/** Toolbar actions for a MapReduce job: kill or stall a worker that is running a task. */

import { Attempts } from '../model/attempts.js';
import { shortName } from '../model/groups.js';
import { coordinatorAt } from '../model/reach.js';
import { isCoordinator, isWorker, outcomeOf } from '../model/tasks.js';
import { actionButton, mainButton } from './action-button.js';
import type { App } from './app.js';
import { h } from './dom.js';

export function jobActions(app: App): HTMLElement[] {
  const { simulated } = app;
  if (isJobRunning(app)) {
    return [
      mainButton('kill a worker', () => interrupt(app, 'kill')),
      mainButton('stall a worker', () => interrupt(app, 'pause')),
      ...(app.picture
        ? [actionButton('delete map output', undefined, () => deleteOutput(app))]
        : []),
    ];
  }
  if (simulated === undefined) return [];
  if (app.level !== undefined) {
    const remedy = outcomeOf(coordinatorAt(app.player)) === undefined ? 'heal all' : 'Start over';
    return [h('span', {}, `The job is not running. Press “${remedy}”.`)];
  }
  const again = (): void => {
    app.open(simulated.setup);
    app.play(true);
  };
  return [mainButton('run the job again', again)];
}

/** False once the coordinator has ended the job, or if there is no job. */
export function isJobRunning(app: App): boolean {
  const state = coordinatorAt(app.player);
  return state.status !== 'down' && outcomeOf(state) === undefined;
}

/** Deletes the files of the selected map task, or else those of the first one that is done. */
function deleteOutput(app: App): void {
  const { picture, selection } = app;
  const maps = picture?.type === 'job' ? picture.maps : [];
  const done = maps.filter(({ attempts }) => {
    return attempts.some(({ status, files }) => status === 'won' && files.length > 0);
  });
  const task =
    done.find(({ name }) => selection.type === 'task' && selection.task === name) ?? done[0];
  if (task === undefined) {
    app.notify('No map task has finished output. Wait until one is done.');
    return;
  }
  app.select({ type: 'task', task: task.name });
  app.act({ type: 'ask', request: { type: 'deleteOutput', map: maps.indexOf(task) } });
}

/** Interrupts the worker of the selected task, or else the worker that started a task last. */
function interrupt(app: App, type: 'kill' | 'pause'): void {
  const { player, selection } = app;
  const { recording, position } = player;
  const coordinator = recording.actors.find(isCoordinator) ?? '';
  const workers = recording.actors.filter((name) => {
    return isWorker(name) && recording.stateOf(name, position).status === 'up';
  });
  const running = new Attempts()
    .at(recording, coordinator, position)
    .filter(({ end, worker }) => end === null && workers.includes(worker));
  const attempt =
    running.find(({ task }) => selection.type === 'task' && selection.task === task) ??
    running.at(-1);
  const actor = attempt?.worker ?? workers[0];
  if (!recording.isSimulated && actor !== undefined) {
    // The worker may have another task by the time that the action arrives.
    app.notify(`${type === 'kill' ? 'Killing' : 'Stalling'} ${shortName(actor)}.`);
    app.act({ type, actor });
    return;
  }
  if (attempt === undefined) {
    app.notify('No worker is running a task. Press Play, or "heal all" to bring workers back.');
    return;
  }
  const { worker, task } = attempt;
  app.select({ type: 'task', task });
  app.notify(
    type === 'kill'
      ? `Killed ${shortName(worker)}, which was running ${task}.`
      : `Stalled ${shortName(worker)}. The coordinator keeps ${task} running until the timeout.`,
  );
  app.act({ type, actor: worker });
}

/**
 * Removes the focus from a control after a click. Otherwise, pressing Space after clicking "kill
 * the leader" would kill again instead of toggling playback. Keyboard navigation keeps the focus.
 */
const CONTROLS = 'button, summary, select, input[type="range"], input[type="checkbox"], [tabindex]';

export function installPointerFocus(): void {
  let isByPointer = false;
  const noteInput = ({ type }: Event): void => {
    isByPointer = type === 'pointerdown';
  };
  document.addEventListener('pointerdown', noteInput, true);
  document.addEventListener('keydown', noteInput, true);
  const release = ({ target }: Event): void => {
    if (!isByPointer || !(target instanceof Element)) return;
    const { activeElement } = document;
    if (!(activeElement instanceof HTMLElement || activeElement instanceof SVGElement)) return;
    // A dialog manages its own focus, and returns it to the clicked opener when it closes.
    const dialog = activeElement.closest('dialog');
    const opener = dialog?.contains(target) === false && target.closest('button');
    if (opener) dialog.addEventListener('close', () => opener.blur(), { once: true });
    if (dialog !== null || !activeElement.matches(CONTROLS)) return;
    // Do not close a dropdown that the user is still choosing from.
    if (activeElement instanceof HTMLSelectElement && target !== activeElement) return;
    activeElement.blur();
  };
  document.addEventListener('click', (event) => {
    if (!(document.activeElement instanceof HTMLSelectElement)) release(event);
  });
  document.addEventListener('change', release);
}

/** Menus for the controls that are rarely needed. A menu is a popover next to its button. */
const GAP = 6;

/** A click on a button closes the menu, unless the button or its group has `data-stays-open`. */
export function installMenu(opener: HTMLElement, menu: HTMLElement): void {
  const place = (): void => {
    const { top, bottom, right } = opener.getBoundingClientRect();
    const opensUp = top > innerHeight / 2;
    menu.style.top = opensUp ? 'auto' : `${bottom + GAP}px`;
    menu.style.bottom = opensUp ? `${innerHeight - top + GAP}px` : 'auto';
    menu.style.right = `${Math.max(GAP, document.documentElement.clientWidth - right)}px`;
    menu.style.maxHeight = `${(opensUp ? top : innerHeight - bottom) - 2 * GAP}px`;
  };
  menu.addEventListener('beforetoggle', place);
  window.addEventListener('resize', place);
  const close = ({ target }: Event): void => {
    const pressed = (target as Element).closest('button');
    if (pressed?.closest('[data-stays-open]') === null) menu.hidePopover();
  };
  // Close the menu before the button acts, so that a dialog returns the focus to the opener.
  menu.addEventListener('click', close, { capture: true });
}

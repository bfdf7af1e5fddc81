/** Tabs that follow the ARIA authoring practices: arrow keys move between them. */
export function installTabs(list: HTMLElement, changed: () => void): void {
  const tabs = [...list.querySelectorAll<HTMLButtonElement>('[role="tab"]')];
  const choose = (chosen: HTMLButtonElement): void => {
    for (const tab of tabs) {
      const isChosen = tab === chosen;
      tab.setAttribute('aria-selected', String(isChosen));
      tab.tabIndex = isChosen ? 0 : -1;
      const panel = document.getElementById(tab.getAttribute('aria-controls') ?? '');
      if (panel !== null) panel.hidden = !isChosen;
    }
    changed();
  };
  for (const [at, tab] of tabs.entries()) {
    tab.addEventListener('click', () => choose(tab));
    tab.addEventListener('keydown', (event) => {
      const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
      if (step === undefined) return;
      event.stopPropagation();
      event.preventDefault();
      let next = tab;
      for (let to = at + step; next === tab || next.hidden; to += step) {
        next = tabs[(to + tabs.length) % tabs.length] as HTMLButtonElement;
      }
      choose(next);
      next.focus();
    });
  }
}

// The indicator and the button of the key browser's live updates. It watches only on request, and while the page can
// be seen.
import {sameBytes} from './bytes.js';
import {button, h} from './dom.js';
import {watchKeys} from './key_watch.js';

const LABELS = {
  connecting: 'Connecting…',
  live: 'Live',
  busy: 'Many changes: refreshing every few seconds',
  interrupted: 'Live updates interrupted. Reconnecting…',
  paused: '',
};
const COST = 'A watch makes the shards record their changes, which slows writes until an hour after it ends.';

// Returns the element, and `follow`, which takes the prefix to watch, or null. `listener` is as for watchKeys.
export function liveSwitch(listener) {
  const label = h('span', {id: 'live-state'});
  const toggle = button('', {id: 'live-toggle'});
  const element = h('p', {id: 'live', hidden: true}, toggle, label, h('span', {class: 'quiet'}, COST));
  let paused = true;
  let prefix = null;
  let stop = () => {};

  function state(name) {
    element.hidden = !(name in LABELS);
    element.dataset.state = name;
    label.textContent = LABELS[name] ?? '';
    toggle.textContent = paused ? 'Watch for changes' : 'Stop watching';
  }
  function restart() {
    stop();
    if (prefix === null || document.hidden || !element.isConnected) return state('off');
    state(paused ? 'paused' : 'connecting');
    if (!paused) stop = watchKeys(prefix, {...listener, state});
  }
  toggle.addEventListener('click', () => {
    paused = !paused;
    restart();
  });
  document.addEventListener('visibilitychange', restart);
  // The console has changed the page by then, since it listened first.
  addEventListener('hashchange', restart);
  const follow = (next) => {
    if (prefix && next && sameBytes(prefix, next)) return;
    prefix = next;
    restart();
  };
  return {element, follow};
}

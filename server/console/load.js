// The one way in which a page loads its data, and says that the data is stale.
//
// A page puts loaders into its place, and console.js refreshes them whenever it shows the page. If a later read fails, a
// loader keeps its content, greys it, says from when it is, and tries again.
import {button, clock, h, heading, section, show, tell} from './dom.js';

export const PACE = 2000;
// For what reads every shard.
export const STORED_PACE = 5000;
export const ROWS = 50;
// Data counts as stale when its replacement is overdue by this time.
export const LATE = 5000;
const TYPING_PAUSE = 250;
const CHANGES_PAUSE = 400;

export const delay = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

const refreshers = new WeakMap();
export const refreshIn = (place) => place.querySelectorAll('.loader').forEach((element) => refreshers.get(element)());

// Any other error is the answer itself, such as a missing permission, so the earlier content must go.
const mayPass = ({unanswered, status}) => unanswered || status === 429 || status >= 500;

// Calls `read` every `pace` milliseconds while the element is in the document. With a `pace` of 0, it reads only when it
// is refreshed. `draw` makes the content of a result, and gets undefined when there is none. It may also draw elsewhere
// within `covers`. `refresh` reads at once, and `restart` first drops the content, which suits another query.
// `refreshSoon` is for a stream of changes: however many there are, it makes one read at a time, with a pause before each.
export function loader(pace, read, draw = (content) => content, covers = null) {
  const note = h('p', {role: 'status'});
  const body = h('div');
  const element = h('div', {class: 'loader'}, note, body);
  let timer;
  let readings = 0;  // only the latest one is shown
  let readAt = null;  // when the content was read; null if there is none

  function say(text, kind) {
    const stale = text !== '' && readAt !== null;
    tell(note, stale ? `${text} This is the state of ${clock(readAt)}.` : text, `freshness ${kind}`);
    (covers ?? element).classList.toggle('stale', stale);
  }
  function put(result, time) {
    readAt = time;
    show(body, draw(result));
  }
  async function refresh() {
    clearTimeout(timer);
    const reading = ++readings;
    // A page that is being shown may still set its query, and refresh again.
    await null;
    if (reading !== readings || !element.isConnected) return;
    const began = Date.now();
    if (!document.hidden) {
      const overdue = () => note.textContent || say('Updating…', 'warn');
      if (readAt === null && !note.textContent) say('Loading…', 'quiet');
      if (readAt !== null && began - readAt > pace + LATE) overdue();
      timer = setTimeout(overdue, LATE);
      const {result, error} = await read().then((found) => ({result: found}), (failure) => ({error: failure}));
      if (reading !== readings) return;
      clearTimeout(timer);
      if (!error || !mayPass(error)) put(result, error ? null : Date.now());
      say(error ? error.message.replace(/\.?$/, mayPass(error) ? '. Retrying…' : '.') : '', error ? 'bad' : '');
      if (pace === 0 && !(error && mayPass(error))) return;
    }
    // What is costly for the cluster is read less often.
    timer = setTimeout(refresh, Math.max(pace || PACE, 2 * (Date.now() - began)));
  }
  function restart() {
    put(undefined, null);
    say('', '');
    return refresh();
  }
  let queue = Promise.resolve();
  let queued = false;
  function refreshSoon() {
    if (queued) return;
    queued = true;
    queue = queue.then(() => delay(CHANGES_PAUSE)).then(() => {
      queued = false;
      return refresh();
    });
  }
  refreshers.set(element, pace === 0 ? restart : refresh);
  return {element, refresh, refreshSoon, restart};
}

// A section with a title, then `tools`, then the content. `read` takes a number of rows, and resolves with the `content`
// and whether there is `more`. The result's `restartSoon` is for a filter that is being typed.
export function listing(id, title, pace, read, ...tools) {
  let limit = ROWS;
  const showMore = () => {
    limit += ROWS;
    rows.refresh();
  };
  const rows = loader(pace, () => read(limit), (found) => [found?.content, found?.more && button('Show more', {class: 'more', onclick: showMore})]);
  let typing;
  const restartSoon = () => {
    clearTimeout(typing);
    typing = setTimeout(rows.restart, TYPING_PAUSE);
  };
  return {restartSoon, element: section(id, title, tools, rows.element)};
}

// A section with users' data, which is read only when it is shown and on request: a response can have megabytes, and a
// value should not change while someone reads it. `titles` is as for `heading`, and `read` resolves with the content.
export function dataSection(id, titles, read, ...tools) {
  const {element, restart} = loader(0, read);
  const title = titles.length > 1 ? heading(...titles) : h('div', {class: 'heading plain'}, h('h2', null, titles));
  title.append(button('Refresh', {class: 'refresh', onclick: restart}));
  return h('section', {id}, title, tools, element);
}

const outages = new Map();
export const UNREACHABLE = 'This node is unreachable. Reconnecting…';

// Shows a banner, and greys the whole page, until each `source` has taken its report back with an empty text.
export function reportOutage(source, text) {
  outages.set(source, text);
  const why = [...outages.values()].find(Boolean);
  const banner = document.getElementById('offline');
  show(banner, why && `The data shown may be stale. ${why}`);
  banner.hidden = !why;
  document.querySelector('main').classList.toggle('stale', Boolean(why));
}

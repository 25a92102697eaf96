// The console: one page after the other in the same place, each drawn anew when the cluster has news.
//
// A page is a function that takes its place in the document and returns another, which is called without a topic whenever
// the page is shown, and with each topic that has changed (store.js) while it is. What was typed there stays.
//
// Read next: store.js, dom.js, placement.js as an example of a page, server/http/cluster_api.h.
import {actors} from './actors.js';
import {config} from './config.js';
import {h} from './dom.js';
import {events} from './events.js';
import {keys} from './keys.js';
import {members} from './members.js';
import {messaging} from './messaging.js';
import {overview} from './overview.js';
import {placement} from './placement.js';
import {canMonitor, identify, logOut, watch} from './session.js';
import {shards} from './shards.js';
import {follow, store} from './store.js';
import {virtual} from './virtual.js';

const PAGES = {
  overview: ['Overview', overview],
  members: ['Members', members],
  shards: ['Shards', shards],
  placement: ['Placement', placement],
  keys: ['Keys', keys],
  actors: ['Actors', actors],
  virtual: ['Virtual actors', virtual],
  messaging: ['Messaging', messaging],
  events: ['Events', events],
  config: ['Configuration', config],
};
const SHORTCUTS = [...'1234567890'];

const main = document.getElementById('main');
const links = document.getElementById('pages');
const theme = document.getElementById('theme');
const made = {};
let update = () => {};

let sessionError = '';
function showOffline() {
  const offline = document.getElementById('offline');
  offline.textContent = sessionError || store.offline;
  offline.hidden = !offline.textContent;
}
function reportSessionError(text) {
  sessionError = text;
  showOffline();
}

const user = await identify(reportSessionError);

function notPermitted(place) {
  place.append(h('section', {class: 'denied'}, h('h2', null, 'Not permitted'),
    h('p', null, `This view needs the monitor permission, which user ${user.user} does not have. An administrator can grant it with `,
      h('code', null, `troupe auth user grant ${user.user} --role=monitor`), '.')));
  return () => {};
}

function showUser() {
  if (user.authenticated_by === 'none') return;
  Object.assign(document.getElementById('user'), {textContent: user.user, title: `Authenticated by ${user.authenticated_by}`, hidden: false});
  // A client certificate is the browser's choice, which a page cannot undo.
  Object.assign(document.getElementById('logout'), {hidden: user.authenticated_by !== 'token',
    onclick: () => logOut().catch((error) => reportSessionError(`Logout failed: ${error.message}.`))});
  watch(user, reportSessionError);
}

function go() {
  const home = canMonitor(user) ? 'overview' : 'keys';
  const name = location.hash.slice(1) in PAGES ? location.hash.slice(1) : home;
  const title = PAGES[name][0];
  const page = name === 'keys' || name === 'virtual' || canMonitor(user) ? PAGES[name][1] : notPermitted;
  document.title = `${title} · Troupe`;
  links.replaceChildren(...Object.entries(PAGES).map(([to, [text]], i) =>
    h('a', {href: `#${to}`, 'aria-current': to === name ? 'page' : undefined, title: SHORTCUTS[i] && `Shortcut: ${SHORTCUTS[i]}`}, text)));
  const current = links.querySelector('[aria-current]');
  links.scrollLeft = current.offsetLeft - links.offsetLeft - (links.clientWidth - current.clientWidth) / 2;
  if (!made[name]) {
    const place = h('div', {id: name});
    made[name] = {place, update: page(place, user)};
  }
  main.replaceChildren(made[name].place);
  update = made[name].update;
  update();
}

function setTheme(chosen) {
  const dark = chosen ? chosen === 'dark' : matchMedia('(prefers-color-scheme: dark)').matches;
  if (chosen) document.documentElement.dataset.theme = chosen;
  theme.textContent = dark ? 'Light' : 'Dark';
  theme.setAttribute('aria-label', dark ? 'Switch to light theme' : 'Switch to dark theme');
  theme.hidden = false;
  theme.onclick = () => {
    localStorage.setItem('theme', dark ? 'light' : 'dark');
    setTheme(localStorage.getItem('theme'));
  };
}

addEventListener('hashchange', () => {
  if (location.hash === '#main') return;
  go();
  scrollTo(0, 0);
  main.focus({preventScroll: true});
});
addEventListener('keydown', (event) => {
  if (event.ctrlKey || event.altKey || event.metaKey || event.target.closest('input, textarea, select, dialog')) return;
  const page = Object.keys(PAGES)[SHORTCUTS.indexOf(event.key)];
  if (page) location.hash = page;
  if (event.key === '/') {
    event.preventDefault();
    main.querySelector('input')?.focus();
  }
});
addEventListener('resize', () => update('size'));
matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => setTheme(localStorage.getItem('theme')));

setTheme(localStorage.getItem('theme'));
showUser();
go();
if (canMonitor(user)) {
  follow((topic) => {
    showOffline();
    update(topic);
  });
}

// The console: one page after the other in the same place, each drawn anew when the cluster has news.
//
// A page is a function that takes its place in the document and returns another, which is called without a topic whenever
// the page is shown, and with each topic that has changed (store.js) while it is. What was typed there stays.
import {actors} from './actors.js';
import {config} from './config.js';
import {h} from './dom.js';
import {events} from './events.js';
import {keys} from './keys.js';
import {members} from './members.js';
import {overview} from './overview.js';
import {placement} from './placement.js';
import {shards} from './shards.js';
import {follow, store} from './store.js';

const PAGES = {
  overview: ['Overview', overview],
  members: ['Members', members],
  shards: ['Shards', shards],
  placement: ['Placement', placement],
  keys: ['Keys', keys],
  actors: ['Actors', actors],
  events: ['Events', events],
  config: ['Configuration', config],
};

const main = document.getElementById('main');
const links = document.getElementById('pages');
const theme = document.getElementById('theme');
const made = {};
let update = () => {};

function go() {
  const name = location.hash.slice(1) in PAGES ? location.hash.slice(1) : 'overview';
  const [title, page] = PAGES[name];
  document.title = `${title} · Troupe`;
  links.replaceChildren(...Object.entries(PAGES).map(([to, [text]], i) =>
    h('a', {href: `#${to}`, 'aria-current': to === name ? 'page' : undefined, title: `Shortcut: ${i + 1}`}, text)));
  const current = links.querySelector('[aria-current]');
  links.scrollLeft = current.offsetLeft - links.offsetLeft - (links.clientWidth - current.clientWidth) / 2;
  if (!made[name]) {
    const place = h('div', {id: name});
    made[name] = {place, update: page(place)};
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
  const page = Object.keys(PAGES)[Number(event.key) - 1];
  if (page) location.hash = page;
  if (event.key === '/') {
    event.preventDefault();
    main.querySelector('input')?.focus();
  }
});
addEventListener('resize', () => update('size'));
matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => setTheme(localStorage.getItem('theme')));

setTheme(localStorage.getItem('theme'));
go();
follow((topic) => {
  const offline = document.getElementById('offline');
  offline.textContent = store.offline;
  offline.hidden = !store.offline;
  update(topic);
});

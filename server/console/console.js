// The console: one page after the other in the same place, each drawn anew when the cluster has news.
//
// A page is a function that fills its place in the document, with loaders (load.js) for what it reads. It may return a
// function, which is called without a topic whenever the page is shown, and with each topic that has changed (store.js)
// while it is. What was typed on a page stays. The address of a page is #NAME, #NAME/ARGUMENT or
// #NAME/ARGUMENT?PARAMETERS.
//
// Read next: locks.js as an example of a page, and what all pages share: dom.js, load.js, action.js, draft.js, value.js.
import {actors} from './actors.js';
import {config} from './config.js';
import {h, showDialog, submit} from './dom.js';
import {forgetDrafts, mayDiscard} from './draft.js';
import {events} from './events.js';
import {showHealth} from './health.js';
import {keys} from './keys.js';
import {keyspace} from './keyspace.js';
import {keyspaces} from './keyspaces.js';
import {refreshIn} from './load.js';
import {lease, leases, locks} from './locks.js';
import {members} from './members.js';
import {messaging} from './messaging.js';
import {overview} from './overview.js';
import {placement} from './placement.js';
import {request} from './request.js';
import {canMonitor, identify, watch} from './session.js';
import {shards} from './shards.js';
import {statePool} from './state_pool.js';
import {follow} from './store.js';
import {topic as durableTopic} from './topic.js';
import {trace, traces} from './traces.js';
import {virtual} from './virtual.js';
import {virtualActor} from './virtual_actor.js';
import {virtualType} from './virtual_type.js';

// The first page of a group is in the header, and those with a `tab` are below it. A `granted` page needs no monitor
// permission. A page `about` its argument is made anew for each address. `parameters` names those that it takes.
const PAGES = {
  overview: {group: 'Overview', make: overview},
  virtual: {group: 'Actors', make: virtual, granted: true},
  type: {group: 'Actors', make: virtualType, granted: true, about: true},
  actor: {group: 'Actors', make: virtualActor, granted: true, about: true},
  keys: {group: 'Keys', tab: 'Native keys', make: keys, granted: true, parameters: ['key']},
  keyspaces: {group: 'Keys', tab: 'etcd keyspaces', make: keyspaces, granted: true},
  keyspace: {group: 'Keys', make: keyspace, granted: true, about: true, parameters: ['prefix', 'page', 'key']},
  messaging: {group: 'Messaging', make: messaging, granted: true},
  topic: {group: 'Messaging', make: durableTopic, granted: true, about: true, parameters: ['from', 'record']},
  pool: {group: 'Messaging', make: statePool, granted: true, about: true, parameters: ['path', 'page']},
  locks: {group: 'Locks', tab: 'Locks', make: locks, granted: true},
  leases: {group: 'Locks', tab: 'Leases', make: leases, granted: true},
  lease: {group: 'Locks', make: lease, granted: true, about: true},
  traces: {group: 'Traces', make: traces},
  trace: {group: 'Traces', make: trace, about: true},
  events: {group: 'Events', make: events},
  members: {group: 'Cluster', tab: 'Members', make: members},
  shards: {group: 'Cluster', tab: 'Shards', make: shards},
  placement: {group: 'Cluster', tab: 'Placement', make: placement},
  config: {group: 'Cluster', tab: 'Config', make: config},
  actors: {group: 'Runtime', make: actors},
};
const pagesOf = (group) => Object.keys(PAGES).filter((name) => PAGES[name].group === group);
// The keys 1 to 9 lead to these.
const GROUPS = [...new Set(Object.values(PAGES).map(({group}) => group))];

const main = document.getElementById('main');
const links = document.getElementById('pages');
const tabs = document.getElementById('tabs');
const theme = document.getElementById('theme');
const made = {};
let update = () => {};

const user = await identify();

function notPermitted(place) {
  place.append(h('section', {class: 'denied'}, h('h2', null, 'Not permitted'),
    h('p', null, `This view needs the monitor permission, which user ${user.user} does not have. An administrator can grant it with `,
      h('code', null, `troupe auth user grant ${user.user} --role=monitor`), '.')));
}

function showUser() {
  if (user.authenticated_by === 'none') return;
  Object.assign(document.getElementById('user'), {textContent: user.user, title: `Authenticated by ${user.authenticated_by}`, hidden: false});
  // A client certificate is the browser's choice, which a page cannot undo.
  Object.assign(document.getElementById('logout'), {hidden: user.authenticated_by !== 'token', onclick: leave});
  watch(user);
}

async function leave() {
  const places = Object.values(made).map(({place}) => place);
  for (const place of places) if (!(await mayDiscard(place))) return;
  try {
    await request('/logout', {method: 'POST'});
    places.forEach(forgetDrafts);
    location.replace('/login?out');
  } catch (error) {
    showDialog(null, h('p', {class: 'bad'}, `You are still logged in. ${error.message}.`), h('form', {method: 'dialog'}, submit('Close')));
  }
}

// A question mark belongs to the argument unless one of the page's parameters follows, since a key may contain one.
function splitOffQuery(text, {parameters = []}) {
  const [, argument, query] = /^(.*)\?([^?]*)$/s.exec(text) ?? [];
  return parameters.some((name) => query?.startsWith(`${name}=`)) ? [argument, query] : [text, ''];
}

// Returns the page's name, its argument and its query string.
function readAddress() {
  const [, name, rest] = /^#?([^/]*)\/?(.*)$/s.exec(location.hash);
  if (Object.hasOwn(PAGES, name) && (rest || !PAGES[name].about)) {
    const [argument, query] = splitOffQuery(rest, PAGES[name]);
    try {
      return [name, decodeURIComponent(argument), query];
    } catch {
      return [name, argument, query];
    }
  }
  return [canMonitor(user) ? 'overview' : 'keys', '', ''];
}

function showLinks(name) {
  const {group, tab} = PAGES[name];
  links.replaceChildren(...GROUPS.map((each, i) =>
    h('a', {href: `#${pagesOf(each)[0]}`, 'aria-current': each === group && 'page', title: `Shortcut: ${i + 1}`}, each)));
  tabs.hidden = !tab;
  tabs.replaceChildren(...pagesOf(group).filter((each) => PAGES[each].tab).map((each) =>
    h('a', {href: `#${each}`, 'aria-current': each === name && 'page'}, PAGES[each].tab)));
}

async function go() {
  const {hash} = location;
  const [name, argument, query] = readAddress();
  const page = PAGES[name];
  document.querySelector('dialog')?.close();
  const old = made[name];
  if (old && page.about && (old.argument !== argument || old.query !== query)) {
    const allowed = await mayDiscard(old.place);
    if (location.hash !== hash) return;
    if (!allowed) return location.replace(old.hash);
    forgetDrafts(old.place);
    delete made[name];
  }
  document.title = `${page.about ? argument : page.tab ?? page.group} · Troupe`;
  showLinks(name);
  if (!made[name]) {
    const place = h('div', {id: name});
    const make = page.granted || canMonitor(user) ? page.make : notPermitted;
    made[name] = {place, hash, argument, query, update: make(place, user, argument, new URLSearchParams(query)) ?? (() => {})};
  }
  if (!made[name].place.isConnected) main.replaceChildren(made[name].place);
  update = made[name].update;
  refreshIn(main);
  update(undefined, argument, new URLSearchParams(query));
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
  go();
  scrollTo(0, 0);
  main.focus({preventScroll: true});
});
addEventListener('keydown', (event) => {
  if (event.ctrlKey || event.altKey || event.metaKey || event.target.closest('input, textarea, select, dialog')) return;
  const group = GROUPS[event.key - 1];
  if (group) location.hash = pagesOf(group)[0];
  if (event.key === '/') {
    event.preventDefault();
    main.querySelector('input')?.focus();
  }
});
// The link must not replace the page's address.
document.querySelector('.skip').addEventListener('click', (event) => {
  event.preventDefault();
  main.focus();
});
addEventListener('resize', () => update('size'));
matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => setTheme(localStorage.getItem('theme')));

setTheme(localStorage.getItem('theme'));
showUser();
go();
if (canMonitor(user)) {
  follow((topic) => {
    showHealth(document.getElementById('health'));
    update(topic);
  });
}

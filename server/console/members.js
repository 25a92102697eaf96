// The nodes as they see each other.
import {clock, h, section, show, span, svg, table} from './dom.js';
import {isMembership} from './events.js';
import {store} from './store.js';

const MINUTES = 15;
const CHARACTER_WIDTH = 7;
const STATES = {
  MEMBER_STATE_ALIVE: ['alive', 'good'],
  MEMBER_STATE_SUSPECT: ['suspect', 'warn'],
  MEMBER_STATE_DEAD: ['dead', 'bad'],
  MEMBER_STATE_LEFT: ['left', 'quiet'],
};

function memberRow(member, node) {
  let [state, kind] = STATES[member.state] ?? ['unknown', 'quiet'];
  // A node that was just asked and did not answer is in trouble, even if nobody suspects it yet.
  if (node?.error && kind === 'good') [state, kind] = ['unreachable', 'warn'];
  return [h('strong', null, member.name), h('span', {class: kind}, state), member.address, span(member.since),
    member.generation, node?.info?.version ?? ''];
}

function roundTrips(nodes) {
  const names = nodes.map((node) => node.name);
  function time(from, to) {
    const trip = from.round_trips?.find((each) => each.to === to);
    return trip ? `${trip.ms.toFixed(2)} ms` : '–';
  }
  return table(['From', ...names.map((name) => `#To ${name}`)],
    nodes.map((node) => [h('strong', null, node.name), ...names.map((to) => time(node, to))]));
}

// The changes of the members, as the asked node has seen them. Only the other nodes can have seen its own outage.
const changesOf = (asked) => store.events.filter((event) => isMembership(event) && (event.node === asked) !== (event.subject === `node ${asked}`));

// The spans in which a node was in trouble, by the events `about` it.
function troubles(about, from, now) {
  const spans = [];
  let since = null;
  for (const event of about) {
    const time = Date.parse(event.time);
    if (event.kind === 'EVENT_KIND_PROBLEM_BEGAN') since ??= {from: time, text: event.text};
    else if (since) {
      spans.push({...since, until: time});
      since = null;
    }
  }
  if (since) spans.push({...since, until: now});
  return spans.filter((trouble) => trouble.until > from);
}

function timeline(members, changes, width) {
  const now = Date.now();
  const from = now - MINUTES * 60000;
  const left = Math.min(width / 2, 16 + CHARACTER_WIDTH * Math.max(...members.map(({name}) => name.length)));
  const x = (time) => left + ((width - left) * (Math.max(time, from) - from)) / (now - from);
  const rows = members.map((member, i) => {
    const y = 6 + i * 22;
    const about = changes.filter(({subject}) => subject === `node ${member.name}`);
    // Nothing is known from before the first event.
    const since = about.length > 0 ? Date.parse(about[0].time) : now - parseFloat(member.since) * 1000;
    return [
      svg('text', {x: 0, y: y + 11}, member.name),
      svg('rect', {x: x(since), y, width: Math.max(3, width - x(since)), height: 12, rx: 2}),
      troubles(about, from, now).map((trouble) =>
        svg('rect', {class: 'trouble', x: x(trouble.from), y, width: Math.max(3, x(trouble.until) - x(trouble.from)), height: 12},
          svg('title', null, `${clock(trouble.from)}: ${trouble.text}`))),
    ];
  });
  const height = members.length * 22 + 24;
  return svg('svg', {class: 'timeline', viewBox: `0 0 ${width} ${height}`, height, role: 'img',
    'aria-label': 'Timeline of node outages; the table below lists the same events'},
  rows, svg('text', {x: left, y: height - 4}, `${MINUTES} min ago`),
  svg('text', {x: width, y: height - 4, 'text-anchor': 'end'}, 'now'));
}

export const members = (place) => () => {
  const {members: known, nodes} = store;
  if (known === null || nodes === null) return;
  const row = (member) => memberRow(member, nodes.nodes.find(({name}) => name === member.name));
  const changes = changesOf(known.asked);
  const latest = changes.slice(-12).reverse().map((event) => [clock(event.time), event.node, event.text]);
  show(place,
    section(null, `Members, as seen by ${known.asked}`,
      table(['Name', 'State', 'Address', 'Time in state', '#Generation', 'Version'], known.members.map(row))),
    section(null, 'Round-trip time of the last probe', roundTrips(nodes.nodes)),
    section(null, 'Membership history', timeline(known.members, changes, Math.max(280, place.clientWidth - 36)),
      table(['Time', 'Seen by', 'Event'], latest, 'No membership events.')));
};

// The nodes as they see each other.
import {clock, h, show, span, svg, table} from './dom.js';
import {store} from './store.js';

const MINUTES = 15;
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
  const time = (from, to) => from.round_trips?.find((trip) => trip.to === to)?.ms;
  return table(['From', ...names.map((name) => `#To ${name}`)], nodes.map((node) => [
    h('strong', null, node.name),
    ...names.map((to) => {
      const ms = time(node, to);
      return ms === undefined ? '–' : `${ms.toFixed(2)} ms`;
    }),
  ]));
}

// The spans in which a node was in trouble, as the asked node has seen it.
function troubles(name, asked, from, now) {
  const about = store.events.filter((event) => event.node === asked && event.subject === `node ${name}`);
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

function timeline(members, asked, width) {
  const now = Date.now();
  const from = now - MINUTES * 60000;
  const left = 60;
  const x = (time) => left + ((width - left) * (Math.max(time, from) - from)) / (now - from);
  const rows = members.map((member, i) => {
    const y = 6 + i * 22;
    // Nothing is known from before the first event.
    const first = store.events.find((event) => event.node === asked && event.subject === `node ${member.name}`);
    const since = first ? Date.parse(first.time) : now - parseFloat(member.since) * 1000;
    return [
      svg('text', {x: 0, y: y + 11}, member.name),
      svg('rect', {x: x(since), y, width: Math.max(3, width - x(since)), height: 12, rx: 2}),
      troubles(member.name, asked, from, now).map((trouble) =>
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

export function members(place) {
  const list = h('section');
  const trips = h('section');
  const times = h('section');
  place.append(list, trips, times);
  return () => {
    const {members: known, nodes} = store;
    if (known === null || nodes === null) return;
    const node = (name) => nodes.nodes.find((each) => each.name === name);
    show(list, h('h2', null, `Members, as seen by ${known.asked}`),
      table(['Name', 'State', 'Address', 'Time in state', '#Generation', 'Version'],
        known.members.map((member) => memberRow(member, node(member.name)))));
    show(trips, h('h2', null, 'Round-trip time of the last probe'), roundTrips(nodes.nodes));
    const past = store.events.filter((event) =>
      event.node === known.asked && event.subject.startsWith('node ') && event.kind !== 'EVENT_KIND_ELECTION').slice(-12);
    show(times, h('h2', null, 'Membership history'),
      timeline(known.members, known.asked, Math.max(280, times.clientWidth - 34)),
      past.length > 0
        ? table(['Time', 'Event'], past.reverse().map((event) => [clock(event.time), event.text]))
        : h('p', {class: 'quiet'}, 'No membership events.'));
  };
}

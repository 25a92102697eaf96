// The recent traces, and the spans of one as a timeline. Nodes keep only their latest spans, in memory.
import {alarming, code, counted, dateTime, field, h, heading, href, link, millis, mono, quiet, searchForm, section, submit, svg, table,
  unreachable} from './dom.js';
import {PACE, STORED_PACE, listing, loader} from './load.js';
import {api} from './request.js';

// Times in nanoseconds are too large for a Number, but their differences are not.
const millisBetween = (from, to) => Number(BigInt(to) - BigInt(from)) / 1e6;
const startOf = (span) => BigInt(span.start_unix_nanos);
const endOf = (span) => startOf(span) + BigInt(span.duration_nanos);
const MAX_INDENT = 8;

const recentTraces = () => listing('recent', 'Recent traces', STORED_PACE, async (limit) => {
  const found = await api('traces');
  const row = ({first, end_unix_nanos: end, spans, failed_spans: failed, actor}) => [link('trace', first.trace_id, first.name),
    actor && mono(actor), dateTime(startOf(first) / 1_000_000n), millis(millisBetween(startOf(first), end)), spans, alarming(failed, 'bad')];
  return {more: found.traces.length > limit, content: [
    table(['Request', 'Actor', 'Start', '#Duration', '#Spans', '#Failed'], found.traces.slice(0, limit).map(row),
      ['No traces. Call an actor from its page, send a ', code('traceparent'), ', or start the nodes with ', code('--trace-sample-ratio'), '.']),
    unreachable(found.unreachable_nodes)]};
});

export function traces(place, {permissions}) {
  const address = (text) => href('trace', /[0-9a-f]{32}/.exec(text.toLowerCase())?.[0] ?? text);
  place.append(section(null, 'Find a trace',
    searchForm('A trace ID, or a traceparent', field('trace-id', {required: true}), address, submit('Open', {class: 'main'})),
    !permissions.admin && quiet('Spans name actors, so listing all traces needs the admin permission.')));
  if (permissions.admin) place.append(recentTraces().element);
}

// The span of a gRPC method or an HTTP route has its parent in the caller. Any other span needs one in the cluster.
function incompleteness(spans) {
  const ids = new Set(spans.map((span) => span.span_id));
  const orphans = spans.filter(({name, parent_span_id: parent}) => parent && !ids.has(parent) && !name.includes('/'));
  return orphans.length > 0 && h('p', {class: 'warn', id: 'incomplete'},
    `This trace is incomplete: no node has the parent of ${counted(orphans.length, 'span', 'spans')}. `,
    'A parent may still be running, belong to your own program, or have been replaced by later spans or lost in a restart.');
}

// Returns pairs of a span and its depth, each parent before its children. The spans come in the order of their start.
function inTreeOrder(spans) {
  const children = new Map(spans.map((span) => [span.span_id, []])).set('', []);
  for (const span of spans) children.get(children.has(span.parent_span_id) ? span.parent_span_id : '').push(span);
  const ordered = [];
  const pending = children.get('').map((span) => [span, 0]).reverse();
  while (pending.length > 0) {
    const [span, depth] = pending.pop();
    ordered.push([span, depth]);
    pending.push(...children.get(span.span_id).splice(0).map((child) => [child, depth + 1]).reverse());
  }
  return ordered;
}

function timeline(spans) {
  const start = startOf(spans[0]);
  const total = Math.max(millisBetween(start, spans.map(endOf).reduce((a, b) => (a > b ? a : b))), 1e-6);
  const share = (ms) => `${(100 * ms) / total}%`;
  const row = ([span, depth]) => {
    const ms = span.duration_nanos / 1e6;
    const {'troupe.actor': actor, 'troupe.message': message} = span.attributes;
    const facts = Object.entries({span: span.span_id, ...span.attributes}).sort();
    return h('details', {class: 'span'},
      h('summary', null,
        h('span', {class: 'what'}, Array.from({length: Math.min(depth, MAX_INDENT)}, () => h('span', {class: 'indent'})),
          h('span', null, h('span', {class: span.code !== 0 && 'bad'}, span.name), ' ', h('span', {class: 'quiet mono'}, [actor, message].filter(Boolean).join(' ')))),
        h('span', {class: 'quiet'}, span.node),
        svg('svg', {height: 12, 'aria-hidden': 'true'}, svg('rect', {class: span.code !== 0 && 'failed', height: 12, rx: 2,
          x: share(Math.min(millisBetween(start, startOf(span)), 0.995 * total)), width: share(Math.max(ms, 0.005 * total))})),
        h('span', {class: 'number'}, millis(ms))),
      span.error && h('p', {class: 'bad'}, span.error),
      h('dl', null, facts.map(([name, value]) => [h('dt', null, name), h('dd', null, name === 'troupe.actor' && value.includes(':') ? link('actor', value) : mono(value))])));
  };
  return [quiet(`${counted(spans.length, 'span', 'spans')} in ${millis(total)}, from `, dateTime(start / 1_000_000n), '. Select one for its details.'),
    incompleteness(spans), h('div', {id: 'spans'}, inTreeOrder(spans).map(row))];
}

async function traceView(id) {
  const {spans, unreachable_nodes: missing} = await api('trace', {trace_id: id});
  return [spans.length > 0 ? timeline(spans) : quiet('No node has a span of this trace. It was not sampled, or later spans have replaced it.'),
    unreachable(missing)];
}

export const trace = (place, user, id) =>
  place.append(h('section', null, heading(h('a', {href: '#traces'}, 'Traces'), id), loader(PACE, () => traceView(id)).element));

// The cluster's health in a word for the header, and in a sentence for the overview. Warnings are not a part of the
// health, but "Healthy" alone would hide an application that is down.
import {counted, h, link} from './dom.js';
import {store} from './store.js';

// The words, and their class.
function verdict(status) {
  if (status.shards_serving < status.shards) return [status.shards_serving > 0 ? 'Partially unavailable' : 'Unavailable', 'bad'];
  if (status.health !== 'HEALTH_OK') return ['Degraded', 'bad'];
  return status.warnings.length > 0 ? [counted(status.warnings.length, 'warning', 'warnings'), 'warn'] : ['Healthy', 'good'];
}

export function showHealth(badge) {
  if (store.status === null) return;
  const [words, kind] = store.offline ? ['Offline', 'quiet'] : verdict(store.status);
  const title = [...store.status.problems, ...store.status.warnings].map(({summary}) => summary).join('\n');
  if (badge.textContent !== words) badge.textContent = words;
  Object.assign(badge, {className: kind, title, hidden: false});
}

function explanation(status) {
  const nodes = `${status.nodes_alive} of ${counted(status.nodes, 'node', 'nodes')} ${status.nodes_alive === 1 ? 'is' : 'are'} alive`;
  if (status.shards_serving === 0) return `No shard can serve reads or writes. ${nodes}.`;
  if (status.shards_serving < status.shards) {
    return `${status.shards - status.shards_serving} of ${status.shards} shards cannot serve reads or writes. ${nodes}.`;
  }
  return status.nodes_may_fail === 0 ? `${nodes}, and the cluster cannot tolerate a node failure.`
    : `${nodes}, and the cluster can tolerate ${counted(status.nodes_may_fail, 'node failure', 'node failures')}.`;
}

// The node puts commands in backticks.
const withCode = (text) => text.split('`').map((part, i) => (i % 2 === 1 ? h('code', null, part) : part));

const withTypeLink = (text) => text.split(/(?<=^the actor type )(\S+)/).map((part, i) => (i === 1 ? link('type', part) : part));

const findings = (id, kind, list) => list.length > 0 && h('ul', {class: kind, id}, list.map(({summary, remedy}) =>
  h('li', null, h('strong', null, withTypeLink(summary)), remedy && h('div', {class: 'quiet'}, withCode(`Remedy: ${remedy}.`)))));

export function healthReport(status) {
  if (store.offline) return h('p', {class: 'sentence', id: 'sentence'}, h('strong', null, 'Unknown. '), 'This node does not answer.');
  const [words, kind] = verdict(status);
  return [
    h('p', {class: 'sentence', id: 'sentence'},
      h('strong', {class: kind}, kind === 'warn' ? `Healthy, with ${words}. ` : `${words}. `), explanation(status)),
    findings('problems', 'problems', status.problems), findings('status-warnings', 'problems warnings', status.warnings)];
}

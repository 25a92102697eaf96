// Who uses the console, and the return to the login page when the node no longer accepts them.
import {ask} from './dom.js';

const CHECK_INTERVAL = 2000;

export const canMonitor = ({permissions}) => permissions.monitor || permissions.admin;
// Whether a grant covers one name and what is below it. Any other grant is a plain prefix.
export const isGrantOfName = (grant) => /[A-Za-z0-9\u0080-\uffff]$/.test(grant);
const covers = (grant, name) => (isGrantOfName(grant) ? name === grant || name.startsWith(`${grant}/`) || name.startsWith(`${grant}:`) :
  name.startsWith(grant.replace(/\*$/, '')));
// `name` is an actor, or 'TYPE:' for all of a type.
export const canManage = ({permissions}, name) => permissions.admin || (permissions.manage ?? []).some((each) => covers(each, name));

const pause = () => new Promise((resolve) => setTimeout(resolve, CHECK_INTERVAL));

// Resolves with the user once the node answers. `report` gets each failure until then, and '' at the end.
export async function identify(report, loginPage = '/login') {
  for (;; await pause()) {
    try {
      const user = await ask('/api/v1/whoami');
      report('');
      return user;
    } catch (error) {
      if (error.status === 401) location.replace(loginPage + location.hash);
      else report(error.status ? `Your login cannot be checked: ${error.message}.` : 'This node is unreachable. Reconnecting…');
    }
  }
}

// Keeps checking, so that a revoked token or a changed role takes effect on an open page.
export async function watch(user, report) {
  for (;;) {
    await pause();
    if (document.hidden) continue;
    const current = await identify(report, user.authenticated_by === 'token' ? '/login?ended' : '/login');
    if (current.user !== user.user || canMonitor(current) !== canMonitor(user)) location.reload();
  }
}

export async function logOut() {
  await ask('/logout', {method: 'POST'});
  location.replace('/login?out');
}

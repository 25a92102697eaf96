import 'dart:math';

import 'connection.dart';
import 'errors.dart';
import 'failure.dart';
import 'node.dart';
import 'scope.dart';

/// What may follow an attempt whose outcome is unknown.
enum Retry {
  /// Another attempt. The call has no effect that could be in doubt.
  read,

  /// Another attempt, because nodes deduplicate it or duplicates are allowed.
  write,

  /// Another attempt, which a node refuses unless the actor is durable.
  ifDurable,
  never,
}

/// `repeated` says that an earlier attempt may have had an effect. `patience` is how long the node may be silent.
typedef Attempt = ({Node node, Connection connection, Duration timeout, Duration patience, bool repeated});

const forever = Duration(days: 36500);

/// Nodes remember a request ID for this long.
const deduplicationTime = Duration(minutes: 1);

const _firstPatience = Duration(seconds: 2);
const _maxPatience = Duration(seconds: 30);
const _maxAttempt = Duration(minutes: 10);
const _minAttempt = Duration(milliseconds: 1);
// An attempt that starts this close to the deadline would only replace a clear error with an unknown outcome.
const _finalStretch = Duration(milliseconds: 500);

final _random = Random();

Duration shorter(Duration a, Duration b) => a < b ? a : b;

Duration backoff(int round) => Duration(milliseconds: min(20 << min(round, 6), 1000)) * (0.5 + _random.nextDouble());

/// Runs the attempts of calls, and stays with a node until it fails.
final class Failover {
  Failover(this._nodes, {DateTime Function() wallClock = DateTime.now}) : _wallClock = wallClock;

  final List<Node> _nodes;
  final DateTime Function() _wallClock;
  var _current = 0;

  /// Makes later calls start at the next node, unless they have left this one already.
  void leave(Node node) {
    if (_nodes[_current] == node) _current = (_current + 1) % _nodes.length;
  }

  /// [hold] is how long a node may rightly keep the request. An error of [send] that is no [Failure] ends the call.
  Future<T> run<T>(
    Retry retry,
    Duration timeout,
    Scope scope,
    Future<T> Function(Attempt) send, {
    Duration hold = Duration.zero,
    void Function()? onIdInUse,
  }) async {
    final clock = Stopwatch()..start();
    // A stopwatch stands still while the device sleeps.
    final wallDeadline = _wallClock().add(timeout);
    bool overdue() => clock.elapsed >= timeout || _wallClock().isAfter(wallDeadline);
    final lastStart = timeout - shorter(timeout ~/ 5, _finalStretch);
    Duration within(Duration limit) {
      final left = shorter(timeout - clock.elapsed, shorter(limit, _maxAttempt));
      return left < _minAttempt ? _minAttempt : left;
    }

    var patience = _nodes.length == 1 ? _maxPatience : shorter(timeout ~/ 3, _firstPatience);
    var inDoubt = false;
    TroupeException? error;
    for (var attempts = 1, index = _current; !scope.cancelled; attempts++, index = (index + 1) % _nodes.length) {
      final node = _nodes[index];
      var connected = false;
      final Failure failure;
      try {
        final connection = await node.connect(within(patience), scope);
        // After a long pause, nodes have forgotten the request ID, and would apply a retry again.
        if (scope.cancelled || (inDoubt && overdue())) break;
        connected = true;
        final limit = within(retry == Retry.never ? forever : patience + hold);
        return await send((node: node, connection: connection, timeout: limit, patience: patience, repeated: inDoubt));
      } on Failure catch (thrown) {
        failure = thrown;
      }

      if (failure.outcome == Outcome.answered) throw failure.error;
      if (failure is IdInUse) onIdInUse?.call();
      final notDurable = retry == Retry.ifDurable && inDoubt && failure.error.reason == Reason.connectionLost;
      inDoubt |= retry != Retry.read && failure.outcome == Outcome.unknown;
      // What a node said is more useful than that another is down.
      if (connected || failure is OtherCluster || !failure.transient || error == null) error = failure.error;
      if (!failure.transient || scope.cancelled) break;
      leave(node);
      if (notDurable || (inDoubt && retry == Retry.never)) break;
      if (!connected || failure.error.code == Code.deadlineExceeded) patience = shorter(patience * 1.5, _maxPatience);

      final pause = attempts % _nodes.length == 0 ? backoff(attempts ~/ _nodes.length - 1) : Duration.zero;
      if (clock.elapsed + pause >= lastStart) break;
      if (pause > Duration.zero) await scope.wait<void>(pause);
    }
    if (error == null || scope.cancelled) error = const ClosedException();
    throw inDoubt ? UnknownOutcomeException(error) : error;
  }
}

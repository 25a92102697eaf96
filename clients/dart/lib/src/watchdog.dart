import 'dart:async';

import 'errors.dart';
import 'failover.dart';
import 'failure.dart';
import 'node.dart';
import 'scope.dart';

const _maxTick = Duration(milliseconds: 100);
const _probeTimeout = Duration(seconds: 3);
// Another node counts as an alternative for this long after it has said that it serves.
const _fresh = Duration(seconds: 1);

final class _Health {
  var serving = false;
  var lacksCheck = false;
  var probing = false;
  Duration answered = -_fresh;
  Duration alternativeUntil = Duration.zero;
  Duration probed = -_fresh;
}

/// Tells a slow call from one whose node is frozen or cut off. Slow calls share the probes.
final class Watchdog {
  Watchdog(List<Node> nodes, this._scope) : _health = {for (final node in nodes) node: _Health()};

  final Map<Node, _Health> _health;
  final Scope _scope;
  final _clock = Stopwatch()..start();

  /// After [hold], cancels the scope of [call] if its node is silent, or does not serve while another one does.
  Future<T> guard<T>(Attempt attempt, Duration hold, Future<T> Function(Scope) call) {
    final (started, patience, scope) = (_clock.elapsed + hold, attempt.patience, Scope());
    final tick = patience ~/ 6 < _maxTick ? patience ~/ 6 : _maxTick;
    late Timer timer;
    void check() {
      if (_shouldLeave(attempt, started, tick * 2)) return scope.cancel();
      timer = Timer(tick, check);
    }

    timer = Timer(hold + patience ~/ 3, check);
    return Future.sync(() => call(scope)).whenComplete(() => timer.cancel());
  }

  bool _shouldLeave(Attempt attempt, Duration started, Duration interval) {
    final (now, own) = (_clock.elapsed, _latest(attempt.node, interval));
    // Any byte counts, because on a slow link the probe is queued behind large values.
    final silent = own.lacksCheck || attempt.connection.silence >= attempt.patience;
    if (silent && now - started >= attempt.patience) return true;
    if (own.serving || own.answered < started) return false;
    // If no node serves, this one's refusal is worth waiting for: it says that nothing was done.
    final all = _health.keys.map((each) => _latest(each, interval));
    return all.any((each) => now < each.alternativeUntil);
  }

  /// Also starts a probe, unless one is running or has ended within [interval].
  _Health _latest(Node node, Duration interval) {
    final health = _health[node]!;
    if (!health.probing && _clock.elapsed - health.probed >= interval) unawaited(_probe(node, health));
    return health;
  }

  Future<void> _probe(Node node, _Health health) async {
    health.probing = true;
    try {
      final connection = await node.connect(_probeTimeout, _scope);
      health
        ..serving = await connection.serves(_probeTimeout)
        ..lacksCheck = false
        ..answered = _clock.elapsed
        ..alternativeUntil = health.serving ? health.answered + _fresh : Duration.zero;
    } on Failure catch (failure) {
      // Release 0.4 and older cannot tell. Such a node is an alternative, but the limit on silence applies to it.
      if (failure.error.code == Code.notFound) {
        health
          ..lacksCheck = true
          ..alternativeUntil = _clock.elapsed + _fresh;
      }
    } on Exception {
      // That counts as silence.
    }
    health
      ..probing = false
      ..probed = _clock.elapsed;
  }
}

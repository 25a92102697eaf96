import 'dart:async';

import 'failover.dart';
import 'node.dart';
import 'scope.dart';

const _maxTick = Duration(milliseconds: 100);
// So many late ticks use up the patience. They must be few, because a background tab gets only one a second.
const _lateTicks = 4;
const _probeTimeout = Duration(seconds: 3);
// Another node counts as an alternative for this long after it has said that it serves.
const _fresh = Duration(seconds: 1);

final class _Health {
  var serving = false;
  var probing = false;
  Duration answered = -_fresh;
  Duration alternativeUntil = Duration.zero;
  Duration probed = -_fresh;
}

/// Adds up a node's silence in ticks, so that a blocked or starved isolate does not blame the node.
final class _Silence {
  final _sinceTick = Stopwatch()..start();
  Duration _length = Duration.zero;

  /// Gives the length of a silence that the clock has [measured]. However late the tick is, it adds at most [limit].
  Duration tick(Duration limit, Duration measured) {
    final elapsed = _sinceTick.elapsed;
    _sinceTick.reset();
    if (measured < elapsed) _length = Duration.zero;
    if (!measured.isNegative) _length += shorter(limit, shorter(measured, elapsed));
    return _length;
  }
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
    final silence = _Silence();
    late Timer timer;
    void check(Duration limit) {
      final own = _latest(attempt.node, tick * 2);
      // Any byte counts, because on a slow link the probe is queued behind large values.
      final measured = attempt.connection.silence;
      if (silence.tick(limit, measured) >= patience || _isCutOff(own, started, tick * 2)) return scope.cancel();
      timer = Timer(tick, () => check(patience ~/ _lateTicks));
    }

    timer = Timer(hold + patience ~/ 3, () => check(patience ~/ 3));
    return Future.sync(() => call(scope)).whenComplete(() => timer.cancel());
  }

  bool _isCutOff(_Health own, Duration started, Duration interval) {
    if (own.serving || own.answered < started) return false;
    // If no node serves, this one's refusal is worth waiting for: it says that nothing was done.
    final all = _health.keys.map((each) => _latest(each, interval));
    return all.any((each) => _clock.elapsed < each.alternativeUntil);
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
        ..answered = _clock.elapsed
        ..alternativeUntil = health.serving ? health.answered + _fresh : Duration.zero;
    } on Exception {
      // That counts as silence.
    }
    health
      ..probing = false
      ..probed = _clock.elapsed;
  }
}

import 'dart:async';

import 'errors.dart';
import 'failure.dart';
import 'node.dart';
import 'scope.dart';

const _majority = 'troupe.majority';
const _maxTick = Duration(milliseconds: 100);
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

/// Tells a call that waits for a locked key from one whose node is frozen or cut off. Slow calls share the probes.
final class Watchdog {
  Watchdog(List<Node> nodes, this._scope) : _health = {for (final node in nodes) node: _Health()};

  final Map<Node, _Health> _health;
  final Scope _scope;
  final _clock = Stopwatch()..start();

  /// Cancels the scope of [call] if its node is silent for [patience], or does not serve while another one does.
  Future<T> guard<T>(Node node, Duration patience, Future<T> Function(Scope) call) {
    final (started, attempt) = (_clock.elapsed, Scope());
    final tick = patience ~/ 6 < _maxTick ? patience ~/ 6 : _maxTick;
    late Timer timer;
    void check() {
      if (_shouldLeave(node, started, patience, tick * 2)) return attempt.cancel();
      timer = Timer(tick, check);
    }

    timer = Timer(patience ~/ 3, check);
    return Future.sync(() => call(attempt)).whenComplete(() => timer.cancel());
  }

  bool _shouldLeave(Node node, Duration started, Duration patience, Duration interval) {
    final (now, own) = (_clock.elapsed, _latest(node, interval));
    if (now - started >= patience && now - own.answered >= patience) return true;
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
      final reply = await connection.unary('/grpc.health.v1.Health/Check', {'service': _majority}, _probeTimeout, null);
      health
        ..serving = reply.json['status'] == 'SERVING'
        ..answered = _clock.elapsed
        ..alternativeUntil = health.serving ? health.answered + _fresh : Duration.zero;
    } on Failure catch (failure) {
      // Release 0.4 and older cannot tell. Such a node is an alternative, but the limit on silence applies to it.
      if (failure.error.code == Code.notFound) health.alternativeUntil = _clock.elapsed + _fresh;
    } on Exception {
      // That counts as silence.
    }
    health
      ..probing = false
      ..probed = _clock.elapsed;
  }
}

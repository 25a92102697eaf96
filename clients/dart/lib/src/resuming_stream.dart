import 'dart:async';

import 'caller.dart';
import 'errors.dart';
import 'failover.dart';
import 'failure.dart';
import 'link.dart';
import 'node.dart';
import 'scope.dart';
import 'wire.dart';

// A node waits this long for the others to learn of a subscription.
const _openingTime = Duration(seconds: 3);
const _stableAfter = Duration(seconds: 10);

/// A stream that moves to another node when its own fails.
final class ResumingStream {
  /// [isOpen] tells the response that establishes the stream from the heartbeats before it. The stream ends with
  /// the scope [within], or else with the client.
  ResumingStream(
    this._caller,
    this._method,
    this._request,
    this._options, {
    required this.isOpen,
    required this.duplex,
    this.logAs,
    Scope? within,
  }) : _scope = Scope(within ?? _caller.scope);

  final Caller _caller;
  final String _method;
  final Json _request;
  final CallOptions? _options;
  final bool Function(Fields) isOpen;
  final bool duplex;

  /// With this name, the log tells of each lost and regained connection.
  final String? logAs;
  final Scope _scope;
  final _uptime = Stopwatch();
  Link? _link;
  late Node _node;
  Fields? _opening;
  var _breaks = 0;
  var _finishing = false;

  /// The link of the last response, to which replies must go.
  Link get link => _link!;

  /// Whether the node has ended the stream without an error, as [finish] had asked.
  bool get drained => _finishing && link.completed;

  Future<void> open() async {
    try {
      await _establish(_caller.timeoutOf(_options));
    } on TroupeException {
      cancel();
      rethrow;
    }
  }

  /// The next response, including the one that opens each connection. Null once the stream is closed.
  Future<Fields?> next() async {
    try {
      while (!_scope.cancelled) {
        if (_opening case final response?) {
          _opening = null;
          return response;
        }
        try {
          return await link.next();
        } on Failure catch (failure) {
          if (_finishing && logAs != null && !_scope.cancelled && !link.completed) {
            _caller.log('$logAs lost a stream before it was drained: ${failure.error.message}');
          }
          if (_finishing || _scope.cancelled) break;
          if (!failure.transient && failure.error.code != Code.resourceExhausted) throw failure.error;
          // A node that is cut off from the cluster may well accept the stream again.
          if (failure.error.code case Code.unavailable || Code.deadlineExceeded) _caller.failover.leave(_node);
          if (logAs != null) _caller.log('$logAs lost its connection, and is reconnecting: ${failure.error.message}');
        }
        if (_uptime.elapsed > _stableAfter) _breaks = 0;
        await _scope.wait<void>(backoff(_breaks++));
        await _establish(forever);
        if (logAs != null) _caller.log('$logAs is connected again');
      }
    } on ClosedException {
      return null;
    } on TroupeException {
      cancel();
      rethrow;
    }
    cancel();
    return null;
  }

  /// Stops reconnecting, runs [ask], which makes the node end the stream, and waits until [next] has seen that.
  Future<void> finish(Duration limit, void Function(Link) ask) async {
    if (_link case final link? when !link.exhausted) {
      if (!_finishing) ask(link);
      _finishing = true;
      await _scope.wait<void>(limit);
    }
    cancel();
  }

  void cancel() => _scope.cancel();

  // The first response may be large, so an attempt lasts as long as its node serves.
  Future<void> _establish(Duration timeout) => _caller.failover.run(
    Retry.read,
    timeout,
    _scope,
    hold: forever,
    (attempt) => _caller.watchdog.guard(attempt, _openingTime, (watched) => _openAt(attempt, watched)),
  );

  Future<void> _openAt(Attempt attempt, Scope watched) async {
    final first = {'method': _method, 'traceparent': ?_caller.traceparentOf(_options), 'message': _request};
    final link = Link(attempt.connection, first, _scope, duplex: duplex);
    void giveUp() => link.cancel(Failure.lost('the node did not open the stream in time', Code.deadlineExceeded));
    final timer = Timer(attempt.timeout, giveUp);
    watched.onCancel(giveUp);
    try {
      var response = await link.next();
      while (!isOpen(response)) {
        response = await link.next();
      }
      _link = link;
      _node = attempt.node;
      _opening = response;
      _uptime
        ..reset()
        ..start();
    } finally {
      timer.cancel();
    }
  }
}

import 'dart:async';
import 'dart:convert';
import 'dart:math';

import 'channel.dart';
import 'cluster_binding.dart';
import 'credentials.dart';
import 'errors.dart';
import 'failure.dart';
import 'frame.dart';
import 'scope.dart';
import 'wire.dart';

const heartbeatInterval = Duration(seconds: 2);
// A background tab may run its timers only once a minute, but gets frames at once. Those then cause the heartbeats.
const _heartbeatOverdue = Duration(seconds: 3);

/// Silence is counted in ticks, so that a blocked or suspended isolate does not blame the node.
const _maxSilentTicks = 5;
// A call must have time left for a new connection, which a balancer may lead to another node.
const _maxSilentTicksInCall = 2;
// A page sees nothing of a frame until it is complete, so the node announces a large one.
const _slowestBytesPerMs = 16;

/// Gets the frames of one call.
abstract interface class Receiver {
  void onMessage(Fields message);

  /// It is time for the heartbeat of a stream.
  void onTick();

  /// The call has ended, with null if it succeeded.
  void onEnd(Failure? failure);
}

/// One WebSocket, which carries many calls. docs/reference/http.md has the protocol.
final class Connection {
  Connection(this._uri, this._channel, this._cluster, this._isOutdated) {
    _channel.listen(onBytes: _heard, onFrame: _receive, onBreak: _break);
    _heartbeat = Timer.periodic(heartbeatInterval, (_) => _tick());
  }

  final Uri _uri;
  final Channel _channel;
  final ClusterBinding _cluster;
  // Takes the age that the contents of the credential files may have.
  final bool Function(Duration) _isOutdated;
  final _calls = <int, Receiver>{};
  final _greeted = Completer<void>();
  final _disconnected = Completer<void>();
  late final Timer _heartbeat;
  final _sinceHeard = Stopwatch()..start();
  final _sinceTick = Stopwatch()..start();
  // The time that an announced frame may take, which does not count as silence.
  var _announced = Duration.zero;
  var _calledSinceHeard = false;
  var _silentTicks = 0;
  var _lastId = 0;
  var _retired = false;

  bool get isOpen => _heartbeat.isActive;

  /// How long the node has sent nothing.
  Duration get silence => _sinceHeard.elapsed - _announced;

  /// Its credentials have been replaced.
  bool get outdated => _isOutdated(credentialRefreshInterval);

  /// Calls wait for the reply, so that a rejected token is known to have had no effect.
  Future<void> hello(String? token) {
    _send({
      'hello': {'token': ?token, 'identify': true},
    });
    return _greeted.future;
  }

  /// Starts a call with the fields of its first frame, and returns its ID.
  int start(Json frame, Receiver receiver) {
    if (!isOpen) throw Failure.unsent('the connection to $_uri is closed');
    _send({'id': ++_lastId, ...frame});
    _calls[_lastId] = receiver;
    return _lastId;
  }

  /// Does nothing if the call has ended.
  void send(int id, Json frame) {
    if (_calls.containsKey(id)) _send({'id': id, ...frame});
  }

  void cancel(int id, Failure failure) {
    send(id, {'cancel': true});
    _calls.remove(id)?.onEnd(failure);
  }

  /// Cancelling [watched] abandons the call.
  Future<Fields> unary(String method, Json request, Duration timeout, String? traceparent, [Scope? watched]) async {
    _calledSinceHeard = true;
    final call = _UnaryCall();
    final timeoutMs = milliseconds('timeout', timeout);
    final id = start({
      'method': method,
      'timeout_ms': timeoutMs,
      'traceparent': ?traceparent,
      'message': request,
    }, call);
    final timer = Timer(
      timeout,
      () => cancel(id, Failure.lost('$_uri did not answer within $timeoutMs ms', Code.deadlineExceeded)),
    );
    watched?.onCancel(
      () => cancel(id, Failure.lost('$_uri is silent, or cut off from its cluster', Code.deadlineExceeded)),
    );
    return call.result.future.whenComplete(timer.cancel);
  }

  /// Whether the node reaches a quorum.
  Future<bool> serves(Duration timeout) async {
    final reply = await unary('/grpc.health.v1.Health/Check', {'service': 'troupe.majority'}, timeout, null);
    return reply.json['status'] == 'SERVING';
  }

  /// Closes the connection soon after its calls have ended.
  void retire() => _retired = true;

  /// Gives the last frames, such as acks, a second to leave.
  Future<void> close() async {
    if (!isOpen) return;
    _failCalls('the client closed it');
    _channel.close();
    await _disconnected.future.timeout(const Duration(seconds: 1), onTimeout: () => _break('the node is silent'));
  }

  void _send(Json frame) => _channel.send(encodeFrame(frame));

  void _tick() {
    _sinceTick.reset();
    final inCall = _calledSinceHeard || _calls.values.any((each) => each is _UnaryCall);
    final limit = inCall ? _maxSilentTicksInCall : _maxSilentTicks;
    if (!silence.isNegative && ++_silentTicks > limit) return _break('the node is silent');
    if (_retired && _calls.isEmpty) return close().ignore();
    _send({});
    for (final call in _calls.values) {
      call.onTick();
    }
  }

  void _heard() {
    _announced = Duration.zero;
    _silentTicks = 0;
    _calledSinceHeard = false;
    _sinceHeard.reset();
  }

  void _receive(Object? data) {
    if (!isOpen) return;
    try {
      _dispatch(jsonDecode(data as String) as Fields);
    } on FormatException {
      _break('the node sent a frame that is not JSON');
    } on TypeError {
      _break('the node sent a frame that is not in the protocol');
    }
    if (isOpen && _sinceTick.elapsed > _heartbeatOverdue) _tick();
  }

  void _dispatch(Fields frame) {
    final id = frame.number('id');
    final status = frame.message('status');
    if (id != 0) {
      if (frame.message('message') case final message?) _calls[id]?.onMessage(message);
      if (status == null) return;
      final failure = status.number('code') == 0 ? null : _failureOf(status);
      _calls.remove(id)?.onEnd(failure);
    } else if (status != null) {
      final Failure(:error, :transient) = _failureOf(status);
      if (!_greeted.isCompleted) {
        _greeted.completeError(Failure(error, Outcome.refused, transient: transient || error is UnavailableException));
      }
      _break(error.message);
    } else if (frame.optionalString('cluster') case final cluster? when !_greeted.isCompleted) {
      if (_cluster.observe(_uri, (cluster: cluster, replaces: frame.optionalString('replaces'))) case final mismatch?) {
        _greeted.completeError(mismatch);
        _break(mismatch.error.message);
      }
    } else if (frame.message('hello') != null && !_greeted.isCompleted) {
      _greeted.complete();
    } else if (!_channel.showsProgress) {
      _announced = Duration(milliseconds: min(frame.number('next_bytes'), maxFrameBytes) ~/ _slowestBytesPerMs);
    }
  }

  Failure _failureOf(Fields status) {
    final failure = Failure.ofStatus(status);
    final curable =
        failure.error.code == Code.unauthenticated && failure.outcome != Outcome.answered && _isOutdated(Duration.zero);
    return curable ? Failure(failure.error, failure.outcome, transient: true) : failure;
  }

  void _break(String cause) {
    if (_disconnected.isCompleted) return;
    _disconnected.complete();
    _failCalls(cause);
    // A closing handshake would wait for a node that does not read.
    _channel.destroy();
  }

  void _failCalls(String cause) {
    _heartbeat.cancel();
    if (!_greeted.isCompleted) _greeted.completeError(Failure.unsent('cannot connect to $_uri: $cause'));
    final calls = [..._calls.values];
    _calls.clear();
    for (final call in calls) {
      call.onEnd(Failure.lost('the connection to $_uri broke: $cause'));
    }
  }
}

final class _UnaryCall implements Receiver {
  final result = Completer<Fields>();
  var _response = Fields.empty;

  @override
  void onMessage(Fields message) => _response = message;

  @override
  void onTick() {}

  @override
  void onEnd(Failure? failure) => failure == null ? result.complete(_response) : result.completeError(failure);
}

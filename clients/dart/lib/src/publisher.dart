import 'dart:async';
import 'dart:collection';

import 'caller.dart';
import 'errors.dart';
import 'failover.dart';
import 'scope.dart';
import 'wire.dart';

const _method = '/troupe.messaging.v1.PubSubService/Publish';
const _maxBatchMessages = 4096;
const _maxBatchBytes = 1 << 20;
const _maxQueuedMessages = 65536;
const _maxQueuedBytes = 32 << 20;

/// Keeps one Publish in flight, which preserves the order, and batches what accumulates meanwhile.
final class Publisher {
  Publisher(this._caller) : _failover = Failover(_caller.nodes);

  final Caller _caller;
  // The order holds only on one node, so the failures of other calls must not move the publisher.
  final Failover _failover;
  final _queue = Queue<_Pending>();
  var _queuedBytes = 0;
  var _flushing = false;

  Future<void> publish(Json message, Duration timeout) {
    if (_queue.length >= _maxQueuedMessages || _queuedBytes >= _maxQueuedBytes) {
      throw const UnavailableException(Code.resourceExhausted, 'too many messages wait; await earlier ones first');
    }
    final pending = _Pending(message, timeout);
    _queue.add(pending);
    _queuedBytes += pending.size;
    // Messages that are published together share the first request too.
    if (!_flushing) scheduleMicrotask(_flush);
    _flushing = true;
    return pending.result.future;
  }

  Future<void> _flush() async {
    while (_queue.isNotEmpty) {
      final batch = [_queue.removeFirst()];
      var size = batch.first.size;
      while (_queue.isNotEmpty && batch.length < _maxBatchMessages && size + _queue.first.size <= _maxBatchBytes) {
        size += _queue.first.size;
        batch.add(_queue.removeFirst());
      }
      _queuedBytes -= size;
      await _send(batch);
    }
    _flushing = false;
  }

  Future<void> _send(List<_Pending> batch) async {
    final timeout = batch.map((each) => each.remaining).reduce((a, b) => a > b ? a : b);
    if (timeout <= Duration.zero) return;
    Object? failure;
    try {
      await _failover.run(Retry.never, timeout, _caller.scope, (attempt) => _attempt(attempt, batch));
    } on Object catch (error) {
      failure = error;
    }
    if (batch.length > 1 && isInvalidRequest(failure)) {
      // One invalid message fails the whole request. Halving finds it without failing the others.
      await _send(batch.sublist(0, batch.length ~/ 2));
      await _send(batch.sublist(batch.length ~/ 2));
      return;
    }
    for (final each in batch) {
      each.finish(failure);
    }
  }

  Future<void> _attempt(Attempt attempt, List<_Pending> batch) async {
    final live = batch.where((each) => !each.result.isCompleted).toList();
    if (live.isEmpty) return;
    final messages = [for (final each in live) (each..sent = true).message];
    try {
      await attempt.connection.unary(_method, {'messages': messages}, attempt.timeout, null);
    } finally {
      for (final each in live) {
        each.sent = false;
      }
    }
  }
}

final class _Pending {
  _Pending(this.message, this._timeout) : size = sizeOf(message) {
    _timer = Timer(timerDelay(_timeout), () {
      final error = UnavailableException(Code.deadlineExceeded, 'no node took the message within $_timeout');
      finish(sent ? UnknownOutcomeException(error) : error);
    });
  }

  final Json message;
  final int size;
  final result = Completer<void>();
  final Duration _timeout;
  final _age = Stopwatch()..start();
  late final Timer _timer;
  var sent = false;

  Duration get remaining => _timeout - _age.elapsed;

  void finish(Object? error) {
    if (result.isCompleted) return;
    _timer.cancel();
    error == null ? result.complete() : result.completeError(error);
  }
}

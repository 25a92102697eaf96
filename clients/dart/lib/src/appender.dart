import 'dart:async';

import 'caller.dart';
import 'wire.dart';

const _method = '/troupe.messaging.v1.DurableTopicService/Append';
// The limits of a shared request. A node accepts no more messages, and twice the bytes.
const _maxMessages = 100;
const _maxBytes = 256 << 10;
// A batch ends at the deadline of its first append, which may cost a later one this part of its timeout.
const _deadlineSlack = 0.01;

/// Lets the appends that a program starts together share one request, and with it one turn of the topic.
final class Appender {
  Appender(this._caller);

  final Caller _caller;
  final _open = <(String topic, Duration timeout), _Batch>{};

  /// Returns the sequence number of the first message.
  Future<BigInt> append(String topic, List<Json> messages, CallOptions? options) {
    // An empty append must fail, and a request has only one trace context.
    if (messages.isEmpty || _caller.traceparentOf(options) != null) return _write(topic, messages, options);
    final key = (topic, _caller.timeoutOf(options));
    final size = messages.fold(0, (sum, message) => sum + sizeOf(message));
    var batch = _open[key];
    if (batch == null || !batch.accepts(messages.length, size)) {
      final opened = batch = _open[key] = _Batch(key.$2);
      scheduleMicrotask(() {
        if (_open[key] == opened) _open.remove(key);
        unawaited(_send(topic, opened.appends, opened));
      });
    }
    return batch.add(messages, size);
  }

  Future<void> _send(String topic, List<_Append> appends, _Batch batch) async {
    try {
      final options = _caller.remaining(CallOptions(timeout: batch.timeout), batch.age);
      var sequence = await _write(topic, [for (final each in appends) ...each.messages], options);
      for (final each in appends) {
        each.result.complete(sequence);
        sequence += BigInt.from(each.messages.length);
      }
    } on Object catch (error, trace) {
      // One invalid message makes the node reject them all.
      final separate = appends.length > 1 && isInvalidRequest(error);
      for (final each in appends) {
        if (separate) {
          unawaited(_send(topic, [each], batch));
        } else {
          each.result.completeError(error, trace);
        }
      }
    }
  }

  Future<BigInt> _write(String topic, List<Json> messages, CallOptions? options) async =>
      (await _caller.write(_method, {'topic': topic, 'messages': messages}, options)).uint64('sequence');
}

typedef _Append = ({List<Json> messages, Completer<BigInt> result});

final class _Batch {
  _Batch(this.timeout);

  final Duration timeout;
  final age = Stopwatch()..start();
  final appends = <_Append>[];
  var _count = 0;
  var _size = 0;

  bool accepts(int count, int size) =>
      _count + count <= _maxMessages && _size + size <= _maxBytes && age.elapsed <= timeout * _deadlineSlack;

  Future<BigInt> add(List<Json> messages, int size) {
    _count += messages.length;
    _size += size;
    appends.add((messages: messages, result: Completer()));
    return appends.last.result.future;
  }
}

import 'dart:async';
import 'dart:collection';

import 'connection.dart';
import 'errors.dart';
import 'failure.dart';
import 'scope.dart';
import 'wire.dart';

const _reportEvery = 64;

/// One streaming call on one connection, which ends it if the node is silent.
final class Link implements Receiver {
  /// A [duplex] stream takes further requests, and sends heartbeats.
  Link(this._connection, Json firstFrame, Scope scope, {required bool duplex}) : _writable = duplex {
    _id = _connection.start(firstFrame, this);
    _detach = scope.onCancel(cancel);
  }

  final Connection _connection;
  // The node's window bounds this queue, because only [next] reports messages as taken.
  final _received = Queue<Fields>();
  late final int _id;
  void Function()? _detach;
  Completer<void>? _arrival;
  Failure? _end;
  bool _writable;
  var _taken = 0;

  /// The node has ended it with OK.
  var completed = false;

  bool get ended => _end != null;

  /// It is open, with credentials that have been replaced.
  bool get outdated => !ended && _connection.outdated;

  /// It has ended, and has no further message.
  bool get exhausted => ended && _received.isEmpty;

  /// Throws a [Failure] after the last message, however the stream has ended.
  Future<Fields> next() async {
    while (_received.isEmpty) {
      if (_end case final failure?) throw failure;
      await (_arrival ??= Completer()).future;
    }
    final message = _received.removeFirst();
    if (++_taken % _reportEvery == 0 || _received.isEmpty) _connection.send(_id, {'taken': _taken});
    return message;
  }

  void send(Json request) {
    if (_writable) _connection.send(_id, {'message': request});
  }

  void endRequests() {
    if (_writable) _connection.send(_id, {'end': true});
    _writable = false;
  }

  void cancel([Failure? failure]) =>
      _connection.cancel(_id, failure ?? Failure.lost('the stream was cancelled', Code.cancelled));

  @override
  void onMessage(Fields message) {
    _received.add(message);
    _wake();
  }

  @override
  void onTick() => send({});

  @override
  void onEnd(Failure? failure) {
    completed = failure == null;
    _end = failure ?? Failure.lost('the node ended the stream');
    _detach?.call();
    _wake();
  }

  void _wake() {
    _arrival?.complete();
    _arrival = null;
  }
}
